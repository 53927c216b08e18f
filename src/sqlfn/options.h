/*
 * options.h
 *	  Options as the members of a jsonb object: reading and writing them.
 *
 * A caller asks for each option that it knows, then calls options_end, which refuses the others.
 * Errors are 22023 and name the option.
 */
#ifndef STREAM_OPTIONS_H
#define STREAM_OPTIONS_H

#include "sqlfn/sqlfn.h"

#include "utils/jsonb.h"

typedef struct Options
{
	Jsonb	   *json;
	List	   *known;			/* the names asked for */
	int			given;			/* how many of them the object has */
} Options;

/* An SQL NULL is the empty object. */
extern Options arg_options(FunctionCallInfo fcinfo, int n);
extern void options_end(const Options *o);

/* Each says whether the option is given.  JSON null yields `reset`, or else zero or nothing. */
extern OptInt option_int(Options *o, const char *name, int64 reset);
extern OptInt option_limit(Options *o, const char *name, int64 max);	/* 1 to max */
extern OptInt option_fraction(Options *o, const char *name, int64 one); /* 0 to 1, times `one` */
extern OptInt option_bool(Options *o, const char *name, bool reset);
extern OptInt option_ms(Options *o, const char *name, int64 reset);
extern OptInt option_time(Options *o, const char *name);	/* Unix milliseconds */
extern const char *option_text(Options *o, const char *name, const char *reset);
extern const Interval *option_interval(Options *o, const char *name);
extern bool option_ms_list(Options *o, const char *name, int64 **ms, int *n);
extern const StreamPos *option_position(Options *o, const char *name);

/* Writing.  Each leaves out a value that equals `reset`, or else zero or nothing. */
extern void options_begin(JsonbInState *out);
extern void put_int_option(JsonbInState *out, const char *name, int64 value, int64 reset);
extern void put_fraction_option(JsonbInState *out, const char *name, int64 value, int64 one);
extern void put_bool_option(JsonbInState *out, const char *name, bool value, bool reset);
extern void put_ms_option(JsonbInState *out, const char *name, int64 ms, int64 reset);
extern void put_time_option(JsonbInState *out, const char *name, int64 ms);
extern void put_text_option(JsonbInState *out, const char *name, const char *s, size_t len);
extern void put_ms_list_option(JsonbInState *out, const char *name, const uint32 *ms, uint32 n);
extern Datum options_datum(JsonbInState *out);

#endif							/* STREAM_OPTIONS_H */
