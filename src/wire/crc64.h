/*
 * crc64.h
 *	  The checksum of Redis' payloads: CRC-64 with the Jones polynomial, reflected.
 */
#ifndef STREAM_WIRE_CRC64_H
#define STREAM_WIRE_CRC64_H

#include <stddef.h>
#include <stdint.h>

extern uint64_t crc64_jones(const uint8_t *data, size_t len);

#endif							/* STREAM_WIRE_CRC64_H */
