# xcancel frees the keys of jobs that were committed after the transaction's first xcancel.

setup
{
	SET search_path = stream, public;
	SELECT xgroup_declare('q', 'g');
	CREATE TABLE public.job(name text, id streamid);
	CREATE FUNCTION public.add(name text) RETURNS void LANGUAGE sql AS
		$$ INSERT INTO public.job VALUES (name, stream.xadd_once('q', stream.fields('n', 1), name)) $$;
	CREATE FUNCTION public.cancel(text) RETURNS bigint LANGUAGE sql AS
		$$ SELECT stream.xcancel('q', 'g', id) FROM public.job WHERE name = $1 $$;
	SELECT add('first'), add('kept');
}

teardown
{
	SELECT stream.xdrop('q');
	DROP FUNCTION public.add, public.cancel;
	DROP TABLE public.job;
}

session operator
step begin { BEGIN; }
step cancel_first { SELECT cancel('first'); }
step cancel_late { SELECT cancel('late'); }
step commit { COMMIT; }
step free
{
	SELECT string_agg(name, ' ' ORDER BY name) AS free FROM job
	WHERE stream.xadd_once('q', stream.fields('n', 2), name) <> id;
}

session producer
step open { BEGIN; }
step add_late { DO $$ BEGIN PERFORM add('late'); END $$; }
step close { COMMIT; }

session other
step add_last { DO $$ BEGIN PERFORM add('last'); END $$; }

permutation begin cancel_first add_late cancel_late commit free

# The late job has a lower id than one that the first xcancel has seen.
permutation open add_late add_last begin cancel_first close cancel_late commit free
