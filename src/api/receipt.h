/*
 * receipt.h
 *	  Receipts, for a front end that may not use every entry of a consuming read.
 *
 * A request with auto_ack must be made between receipt_begin and receipt_end.
 */
#ifndef STREAM_API_RECEIPT_H
#define STREAM_API_RECEIPT_H

#include "api/api.h"
#include "xact/receipt.h"

#endif							/* STREAM_API_RECEIPT_H */
