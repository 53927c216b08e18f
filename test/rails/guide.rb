# Runs the blocks of docs/guides/frameworks.md#rails-and-active-job.  run.sh starts it in Debian 13.
require_relative "application"

GUIDE = ["docs/guides/frameworks.md", "Rails and Active Job"].freeze
INITIALIZER, ADD_VISIT, SELECT_ADAPTER, SIGN_UP = blocks(*GUIDE, "ruby")
TEMPLATE, = blocks(*GUIDE, "yaml")
START_WORKER, = blocks(*GUIDE, "sh")
DATABASE_YML = File.read("config/database.yml")

def configure(template: true, initializer: true)
  File.write("config/database.yml",
             DATABASE_YML.sub(/^default:.*\n/) { |line| template ? line + TEMPLATE : line })
  File.write("config/initializers/stream.rb", initializer ? INITIALIZER : "")
end

configure
FileUtils.cp("../stream_adapter.rb", "config/initializers")
File.write("config/application.rb",
           File.read("config/application.rb").sub(/.*load_defaults.*\n/) { _1 + SELECT_ADAPTER })
run!(*%w[bin/rails db:create db:migrate])

require "./config/environment"
require "minitest"
puts "Rails #{Rails.version}, Ruby #{RUBY_VERSION}"

class SchemaTest < Minitest::Test
  def teardown = configure

  def reload_schema(format)
    Open3.capture2e({ "FORMAT" => format }, *%w[bin/rails db:schema:dump db:test:prepare])
  end

  def assert_refused(format, message)
    output, status = reload_schema(format)
    refute status.success?
    assert_includes output, message
  end

  { "ruby" => "db/schema.rb", "sql" => "db/structure.sql" }.each do |format, file|
    define_method("test_#{format}_schema_loads") do
      FileUtils.rm_f(file)
      output, status = reload_schema(format)
      assert status.success?, output
      assert_includes File.read(file), "users"
      assert_match(/^1 runs, \d+ assertions, 0 failures, 0 errors, 0 skips/,
                   run!({ "FORMAT" => format }, *%w[bin/rails test]))
    end

    define_method("test_#{format}_schema_needs_the_initializer") do
      configure(initializer: false)
      assert_refused(format, 'schema "stream" already exists')
    end
  end

  def test_schema_needs_the_template
    configure(template: false)
    assert_refused("ruby", 'permission denied to create extension "stream"')
  end
end

class JobTest < Minitest::Test
  def setup = @workers = []

  def teardown
    @workers.dup.each { |pid| stop_worker(pid, "KILL") }
    value("SELECT count(stream.xdrop(stream)) FROM stream.streams")
    value("DELETE FROM stream.delayed")
    Run.delete_all
    User.delete_all
  end

  def value(sql) = ActiveRecord::Base.with_connection { |db| db.exec_query(sql).rows.dig(0, 0) }
  def runs = Run.order(:id).pluck(:what)
  def pending(column) = value("SELECT #{column} FROM stream.pending")
  def set_policy(json) = value("SELECT stream.xqueue('rails:default', 'workers', '#{json}')")

  def await(what)
    deadline = Time.now + 300
    sleep 0.2 until (done = yield) || Time.now > deadline
    assert done, "timed out waiting for #{what}; the runs are #{runs}"
  end

  def await_runs(*expected)
    await(expected) { runs.size >= expected.size && pending("count(*)") == 0 }
    assert_equal expected.sort, runs.sort
  end

  def start_worker(command = START_WORKER)
    @workers << spawn("exec #{command}", %i[out err] => ["log/worker.log", "a"])
    @workers.last
  end

  def stop_worker(pid, signal)
    Process.kill(signal, pid)
    yield if block_given?
    Process.wait2(@workers.delete(pid)).last
  end

  def test_query_cache
    Rails.application.executor.wrap do
      db = User.lease_connection
      3.times { db.select_value("SELECT stream.xadd_json('cached', '{}')::text") }
      3.times { eval(ADD_VISIT) }
      job = EchoJob.new(1)
      job.define_singleton_method(:serialize) { @serialized ||= super() }
      3.times { job.enqueue }
    end
    assert_equal [1, 3, 3],
                 %w[cached clicks rails:default].map { value("SELECT stream.xlen('#{_1}')") }
  end

  def test_enqueuing_declares_the_queue
    set_policy('{"maxage": "1 day"}')
    EchoJob.perform_later(1)
    EchoJob.set(queue: "typo").perform_later(1)
    EchoJob.set(queue: "later", wait: 1.hour).perform_later(1)
    assert_equal "rails:default rails:later rails:typo",
                 value("SELECT string_agg(stream, ' ' ORDER BY stream) FROM stream.health")
    assert value("SELECT maxage = '1 day' FROM stream.streams WHERE stream = 'rails:default'")
    assert_equal "0", value("SELECT fields->>'priority' FROM stream.xrange('rails:typo')")
  end

  def test_small_pool_is_refused
    worker = ActiveJob::QueueAdapters::StreamAdapter::Worker.new(%w[default], threads: 5)
    assert_match(/pool .* 6 or more/, assert_raises(ArgumentError) { worker.run }.message)
  end

  def test_commit_rollback_priority_and_wait
    User.transaction do
      EchoJob.perform_later("rolled back")
      EchoJob.set(wait: 0.1).perform_later("rolled back")
      raise ActiveRecord::Rollback
    end
    User.transaction do
      User.transaction(requires_new: true) do
        eval(SIGN_UP)
        raise ActiveRecord::Rollback
      end
      eval(SIGN_UP)
      # Enqueued within the transaction, and not after its commit.
      assert_equal 1, value("SELECT stream.xlen('rails:default')")
    end
    argument = { long: "\0 é \\ \"", a: 2**70 }
    EchoJob.set(priority: 5).perform_later(argument)
    EchoJob.set(priority: -5).perform_later(:urgent)
    EchoJob.set(wait: 1.hour).perform_later(:later)

    start_worker(START_WORKER.sub("threads: 3", "threads: 1"))
    in_order = [":urgent", "ada@example.org", argument.inspect]
    await_runs(*in_order)
    assert_equal in_order, runs
    assert_in_delta 3600, value("SELECT extract(epoch FROM due - now()) FROM stream.delayed"), 600
    EchoJob.set(queue: "mailers", wait: 0.1).perform_later(:soon)
    await_runs(*in_order, ":soon")
  end

  def test_retries_and_reconnects
    set_policy('{"max_deliveries": 3, "backoff": ["100ms"]}')
    FlakyJob.perform_later(IOError, 2)
    FlakyJob.perform_later(NotImplementedError, 1)
    FlakyJob.perform_later(KeyError, 99)
    start_worker
    await("the dead job") { value("SELECT stream.xlen('rails:default-dead')") == 1 }
    await_runs("IOError 1", "IOError 2", "IOError 3",
               *["NotImplementedError 1"] * 2, *["KeyError 1"] * 3)
    assert_includes value("SELECT fields::text FROM stream.xrange('rails:default-dead')"),
                    "KeyError: bad"

    Run.delete_all
    assert_operator value(<<~SQL), :>, 0
      SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity
      WHERE usename = 'app' AND pid <> pg_backend_pid()
    SQL
    ActiveJob.perform_all_later(Array.new(50) { EchoJob.new(_1) })
    set_policy('{"retry": "5s"}')    # for a job that went to a dying connection
    await("all jobs") { runs.uniq.size == 50 && pending("count(*)") == 0 }
  end

  def test_sigkill
    GatedJob.perform_later("killed")
    worker = start_worker
    await("the job") { runs.any? }
    stop_worker(worker, "KILL")
    assert_equal 1, pending("count(*)")

    FileUtils.touch("tmp/killed")
    set_policy('{"retry": "1s"}')
    start_worker
    await("its end") { runs.include?("killed ended") && pending("count(*)") == 0 }
  end

  def test_sigterm_and_heartbeats
    %w[short hung].each { GatedJob.perform_later(_1) }
    worker = start_worker
    await("both jobs") { runs.size == 2 }
    delivery = -> { pending("extract(epoch FROM max(clock_timestamp() - idle))") }
    began = delivery.call
    await("a heartbeat") { delivery.call > began + 10 }
    assert_equal 1, pending("max(deliveries)")

    status = stop_worker(worker, "TERM") do
      await("the idle thread to end") { value(<<~SQL) == 0 }
        SELECT count(*) FROM pg_stat_activity
        WHERE state = 'active' AND query LIKE '%xreadgroup_many%' AND pid <> pg_backend_pid()
      SQL
      FileUtils.touch("tmp/short")
    end
    assert status.success?
    assert_equal ["hung began", "short began", "short ended"], runs.sort
    # Only the hung job is left, ready at once and with all its attempts.
    assert_equal "hung:0", value(<<~SQL)
      SELECT string_agg(((stream.unpack_json(fields)->>'job')::json#>>'{arguments,0}')
                        || ':' || deliveries, ',')
      FROM stream.xreadgroup('rails:default', 'workers', 'test')
    SQL
    assert_equal 1, pending("count(*)")
  end
end

$stdout.sync = true
exit Minitest.run(["--verbose", "--seed=1", *ARGV])
