-- Stand-ins for the functions that 0.15.0 removed, so that the applications of earlier releases can
-- fill a database of a later one.  releases.pl drops them afterwards.
CREATE FUNCTION public.xcreate(key stream) RETURNS boolean RETURN xdeclare(key);

CREATE FUNCTION public.xcfgset(key stream, idmp_duration interval = NULL,
    idmp_maxsize bigint = NULL, node_max_bytes bigint = NULL, node_max_entries bigint = NULL,
    maxlen bigint = NULL, maxage interval = NULL, maxbytes bigint = NULL, refs text = NULL,
    delete_acked boolean = NULL, publish boolean = NULL) RETURNS boolean
RETURN xdeclare(key, (
    SELECT jsonb_strip_nulls(to_jsonb(o))
    FROM (SELECT idmp_duration, idmp_maxsize, node_max_bytes, node_max_entries, maxlen, maxage,
        maxbytes, refs, delete_acked, publish) o));

CREATE FUNCTION public.xgroup_set(key stream, grp text, retry interval = NULL,
    max_deliveries bigint = NULL, dead_letter text = NULL, backoff interval[] = NULL,
    paused boolean = NULL, order_key text = NULL) RETURNS boolean
RETURN xgroup_declare(key, grp, (
    SELECT jsonb_strip_nulls(to_jsonb(o))
    FROM (SELECT retry, max_deliveries, dead_letter, backoff, paused, order_key) o));

CREATE FUNCTION public.xgroup_set_consumer_ttl(key stream, grp text, ttl interval) RETURNS boolean
RETURN xgroup_declare(key, grp, jsonb_build_object('consumer_ttl', ttl));
