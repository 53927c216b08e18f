// Bills each order exactly once, four at a time. It needs Java 17 or later:
//
//     java -cp postgresql.jar Worker.java jdbc:postgresql://HOST/DATABASE
//
// A statement that takes over a minute fails its job. After losing its connection, the worker
// reconnects every second. On SIGTERM or Ctrl-C, it finishes the running jobs and exits; if it is
// idle, that takes up to two seconds. The JDK has no JSON parser, so the server parses the payload.
import java.sql.*;
import java.util.*;
import java.util.concurrent.*;

public class Worker {
    static final CountDownLatch running = new CountDownLatch(1);

    static void bill(Connection db, String id, String payload) throws SQLException {
        execute(db, """
            INSERT INTO bill SELECT ?::stream.streamid, customer, amount, 'java'
            FROM json_to_record(?::json) AS (customer text, amount numeric)""", id, payload);
    }

    /** Waits for one job. The commit acknowledges it, unless xnack has released it. */
    static void runJob(Connection db, String me) throws SQLException {
        String id, payload;
        execute(db, "SET LOCAL statement_timeout = '1min'");
        try (var read = db.prepareStatement("""
                SELECT id, stream.unpack_text(fields, null_on_error => true)
                FROM stream.xconsume('orders', 'billing', ?, count => 1, block => '2s')""")) {
            read.setString(1, me);
            var job = read.executeQuery();
            if (!job.next()) return;
            id = job.getString(1);
            payload = job.getString(2);
        }
        var savepoint = db.setSavepoint();
        try {
            bill(db, id, payload);
        } catch (Throwable failure) {
            System.err.println("job " + id + ": " + failure);
            db.rollback(savepoint);
            execute(db, """
                SELECT stream.xnack('orders', 'billing', 'FAIL', ?::stream.streamid, reason => ?)
                """, id, failure.toString());
        }
    }

    static Void serve(String url, String me) throws InterruptedException {
        var options = new Properties();
        options.setProperty("socketTimeout", "120"); // detects a server that has vanished
        do {
            try (var db = DriverManager.getConnection(url, options)) {
                db.setAutoCommit(false);
                while (running.getCount() > 0) {
                    runJob(db, me);
                    db.commit();
                }
            } catch (SQLException | RuntimeException error) {
                System.err.println("reconnecting: " + error);
            }
        } while (!running.await(1, TimeUnit.SECONDS));
        return null;
    }

    static void execute(Connection db, String sql, String... values) throws SQLException {
        try (var statement = db.prepareStatement(sql)) {
            for (int i = 0; i < values.length; i++) statement.setString(i + 1, values[i]);
            statement.execute();
        }
    }

    public static void main(String[] args) {
        var url = args[0];
        var workers = Executors.newCachedThreadPool();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            running.countDown();
            workers.shutdown();
            try {
                workers.awaitTermination(2, TimeUnit.MINUTES);
            } catch (InterruptedException error) {
                Thread.currentThread().interrupt();
            }
        }));
        for (int n = 0; n < 4; n++) workers.submit(() -> serve(url, UUID.randomUUID().toString()));
    }
}
