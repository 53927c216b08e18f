/*
 * json_guess.h
 *	  Which JSON type, besides a string, a text without a recorded type can be read as.
 */
#ifndef STREAM_JSON_GUESS_H
#define STREAM_JSON_GUESS_H

#include "json_scan.h"

/* The limits of PostgreSQL's numeric: its digits before and after the decimal point. */
#define JSON_INTEGER_DIGITS_MAX		131072
#define JSON_FRACTION_DIGITS_MAX	16383

/* Is each number outside the strings of a JSON text within those limits? */
extern bool json_numbers_fit(JsonSpan json);

typedef enum JsonGuess
{
	JSON_GUESS_NONE,
	JSON_GUESS_NULL,
	JSON_GUESS_BOOLEAN,			/* true or false, or t or f as SQL prints them */
	JSON_GUESS_NUMBER,
	JSON_GUESS_NESTED			/* begins like an object or array; the caller checks its syntax */
} JsonGuess;

/*
 * Accepts any bytes.  A number beyond the limits above, such as the hash 12e345678, is only a
 * string, and so is an object or array that contains one.
 */
extern JsonGuess json_guess(JsonSpan value);

#endif							/* STREAM_JSON_GUESS_H */
