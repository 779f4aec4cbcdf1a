require 'pg'

$stdout.sync = true

# Each thread has one connection, which it replaces after any error.
module Database
  OPTIONS = { host: 'postgres', user: 'app', dbname: 'app', connect_timeout: 3 }.freeze
  TCP_TIMEOUTS = { tcp_user_timeout: 4000, keepalives_idle: 4, keepalives_interval: 1 }.freeze

  def self.query(sql, *values)
    connection = Thread.current[:database] ||= PG.connect(**OPTIONS, **TCP_TIMEOUTS)
    connection.exec_params(sql, values).values
  rescue PG::Error
    Thread.current[:database] = nil
    connection&.close
    raise
  end
end
