import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.Arrays;

/** Runs the producer's statement of docs/drivers.md for each argument after the URL. */
public class Producer {
    public static void main(String[] args) throws SQLException {
        try (var db = DriverManager.getConnection(args[0])) {
            for (var order : Arrays.copyOfRange(args, 1, args.length)) {
                // STATEMENT
            }
        }
    }
}
