# Sidekiq. queues_test.go describes the arguments and the jobs. The worker loads this file again, without arguments.

require "sidekiq"

mode, url = ARGV if $PROGRAM_NAME == __FILE__
ENV["REDIS_URL"] = url if url
Sidekiq.options[:poll_interval_average] = 1

class MailJob
  include Sidekiq::Worker
  sidekiq_retry_in { 1 }

  def perform(name)
    raise "this job fails once" if name == "retry" && first?(name)

    Process.kill("KILL", Process.pid) if name == "killed" && first?(name)
    File.write(path_of("runs"), "#{name}\n", mode: "a")
  end

  private

  def path_of(name) = File.join(ENV.fetch("JOBS_FOLDER"), name)

  def first?(name) = !File.exist?(path_of(name)) && File.write(path_of(name), "")
end

case mode
when "work"
  exec("sidekiq", "--concurrency", "1", "--require", File.expand_path(__FILE__))
when "add"
  $stdout.sync = true
  $stdin.each_line(chomp: true) do |name|
    name == "delay" ? MailJob.perform_in(1, name) : MailJob.perform_async(name)
    puts "added #{name}"
  end
end
