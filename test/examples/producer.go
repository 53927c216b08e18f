// Runs the producer's statement of docs/drivers.md for each argument after the URL.
package main

import (
	"context"
	"log"
	"os"

	"github.com/jackc/pgx/v5"
)

func main() {
	ctx := context.Background()
	tx, err := pgx.Connect(ctx, os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	defer tx.Close(ctx)
	for _, order := range os.Args[2:] {
		// STATEMENT
		if err != nil {
			log.Fatal(err)
		}
	}
}
