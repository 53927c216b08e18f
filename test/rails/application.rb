# Creates the application "shop" for an ordinary role, without any of the guide's steps.
require "fileutils"
require "open3"

# The code blocks of a page in one language.
def blocks(page, heading, language)
  section = File.read("#{__dir__}/#{page}", encoding: "UTF-8").split(/^## /).find { _1.start_with?(heading) }
  section.scan(/^```#{language}\n(.*?)^```$/m).flatten
end

def run!(*command, **options)
  output, status = Open3.capture2e(*command, **options)
  status.success? ? output : raise("#{command.join(" ")} failed:\n#{output}")
end

template, = blocks("docs/guides/testing.md", "A test database", "psql")
run!(*%w[psql -X -U postgres -v ON_ERROR_STOP=1],
     stdin_data: "CREATE ROLE app LOGIN;\n#{template}")
run!(*%w[rails new shop --api --database=postgresql --skip-bundle --skip-git --skip-bootsnap
         --skip-action-mailer --skip-action-mailbox --skip-action-text --skip-active-storage
         --skip-action-cable --skip-docker --skip-ci --skip-rubocop --skip-brakeman])
Dir.chdir("shop")

{
  "Gemfile" => %w[railties activerecord activejob pg].map { |name| "gem '#{name}'\n" }.join,
  "config/initializers/format.rb" => <<~RUBY,
    ActiveRecord.schema_format = ENV.fetch("FORMAT", "ruby").to_sym
  RUBY
  "db/migrate/20240101000000_create_tables.rb" => <<~RUBY,
    class CreateTables < ActiveRecord::Migration[7.2]
      def change
        create_table(:users) { |t| t.text :email }
        create_table(:runs) { |t| t.text :what }
      end
    end
  RUBY
  "app/models/user.rb" => "class User < ApplicationRecord; end\n",
  "app/models/run.rb" => "class Run < ApplicationRecord; end\n",
  "app/jobs/welcome_job.rb" => <<~RUBY,
    class WelcomeJob < ApplicationJob
      def perform(user) = Run.create!(what: user.email)
    end
  RUBY
  "app/jobs/echo_job.rb" => <<~RUBY,
    class EchoJob < ApplicationJob
      def perform(value) = Run.create!(what: value.inspect)
    end
  RUBY
  "app/jobs/flaky_job.rb" => <<~'RUBY',
    class FlakyJob < ApplicationJob
      retry_on IOError, wait: 0.1.seconds

      def perform(error, failures)
        Run.create!(what: "#{error} #{executions}")
        raise error, "bad \0\xff".b if Run.where("what LIKE ?", "#{error} %").count <= failures
      end
    end
  RUBY
  "app/jobs/gated_job.rb" => <<~'RUBY',
    class GatedJob < ApplicationJob
      def perform(gate)
        Run.create!(what: "#{gate} began")
        sleep 0.1 until File.exist?("tmp/#{gate}")
        Run.create!(what: "#{gate} ended")
      end
    end
  RUBY
  "test/fixtures/users.yml" => "bo:\n  email: bo@example.org\n",
  "test/models/user_test.rb" => <<~RUBY,
    require "test_helper"

    class UserTest < ActiveSupport::TestCase
      include ActiveJob::TestHelper

      test "has fixtures, streams and the test adapter" do
        User.lease_connection.exec_query("SELECT stream.xadd_json('tested', '{}')::text")
        assert_equal 1, User.lease_connection.select_value("SELECT stream.xlen('tested')")
        assert_enqueued_jobs(1) { WelcomeJob.perform_later(users(:bo)) }
      end
    end
  RUBY
}.each do |path, text|
  FileUtils.mkdir_p(File.dirname(path))
  File.write(path, text)
end
