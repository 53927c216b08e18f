/*
 * crc64.c
 *	  The checksum of Redis' payloads.
 */
#include "wire/crc64.h"

#define POLYNOMIAL	UINT64_C(0x95AC9329AC4BC9B5)

uint64_t
crc64_jones(const uint8_t *data, size_t len)
{
	static uint64_t table[256];
	uint64_t	crc = 0;

	for (int byte = table[255] == 0 ? 0 : 256; byte < 256; byte++)
	{
		uint64_t	value = (uint64_t) byte;

		for (int bit = 0; bit < 8; bit++)
			value = value >> 1 ^ (value & 1 ? POLYNOMIAL : 0);
		table[byte] = value;
	}
	for (size_t i = 0; i < len; i++)
		crc = table[(crc ^ data[i]) & 0xFF] ^ crc >> 8;
	return crc;
}
