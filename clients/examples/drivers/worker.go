// Bills each order exactly once, four at a time. Pass the database's URL as the argument.
//
// A statement that takes over a minute fails its job. After losing its connection, the worker
// reconnects every second. On SIGTERM or Ctrl-C, it finishes the running jobs and exits; if it is
// idle, that takes up to two seconds. For pgx 4, change only the import.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"
)

func bill(ctx context.Context, tx pgx.Tx, id string, payload []byte) error {
	var order struct {
		Customer string
		Amount   json.Number // exact, unlike a float
	}
	if err := json.Unmarshal(payload, &order); err != nil {
		return err
	}
	_, err := tx.Exec(ctx, "INSERT INTO bill VALUES ($1, $2, $3, 'go')",
		id, order.Customer, order.Amount.String())
	return err
}

// atomically runs body in a transaction or a savepoint, which an error or a panic rolls back.
func atomically(ctx context.Context, begin func(context.Context) (pgx.Tx, error),
	body func(pgx.Tx) error) (err error) {
	tx, err := begin(ctx)
	if err != nil {
		return err
	}
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("panic: %v", cause)
		}
		tx.Rollback(ctx) // does nothing after a commit
	}()
	if err := body(tx); err != nil {
		return err
	}
	return tx.Commit(ctx)
}

// runJob waits for one job. Committing tx acknowledges it, unless xnack has released it.
func runJob(ctx context.Context, tx pgx.Tx, me string) error {
	var id string
	var payload []byte
	if _, err := tx.Exec(ctx, "SET LOCAL statement_timeout = '1min'"); err != nil {
		return err
	}
	err := tx.QueryRow(ctx, `SELECT id, stream.unpack_text(fields, null_on_error => true)
		FROM stream.xconsume('orders', 'billing', $1, count => 1, block => '2s')`,
		me).Scan(&id, &payload)
	if errors.Is(err, pgx.ErrNoRows) {
		return nil
	} else if err != nil {
		return err
	}
	failure := atomically(ctx, tx.Begin, func(tx pgx.Tx) error { return bill(ctx, tx, id, payload) })
	if failure != nil {
		log.Printf("job %s: %v", id, failure)
		_, err = tx.Exec(ctx, "SELECT stream.xnack('orders', 'billing', 'FAIL', $1, reason => $2)",
			id, failure.Error())
	}
	return err
}

// serve runs jobs on one connection, until that fails or the process is stopping.
func serve(running context.Context, config *pgx.ConnConfig, me string) error {
	conn, err := pgx.ConnectConfig(running, config)
	if err != nil {
		return err
	}
	defer conn.Close(context.Background())
	for err == nil && running.Err() == nil {
		// A signal must not cancel the job. The deadline detects a server that has vanished.
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
		err = atomically(ctx, conn.Begin, func(tx pgx.Tx) error { return runJob(ctx, tx, me) })
		cancel()
	}
	return err
}

func main() {
	config, err := pgx.ParseConfig(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	config.ConnectTimeout = 10 * time.Second
	running, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()

	host, _ := os.Hostname()
	var workers sync.WaitGroup
	for n := 0; n < 4; n++ {
		me := fmt.Sprintf("%s-%d-%d", host, os.Getpid(), n)
		workers.Add(1)
		go func() {
			defer workers.Done()
			for running.Err() == nil {
				if err := serve(running, config, me); err != nil {
					log.Printf("reconnecting: %v", err)
					time.Sleep(time.Second)
				}
			}
		}()
	}
	workers.Wait()
}
