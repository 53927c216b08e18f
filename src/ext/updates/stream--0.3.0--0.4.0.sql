\echo Use "ALTER EXTENSION stream UPDATE" to load this file. \quit
