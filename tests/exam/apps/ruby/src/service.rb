require 'database'
require 'sinatra/base'

class Service < Sinatra::Base
  set :dump_errors, false

  get('/healthz') { 'ok' }

  error PG::Error do |error|
    puts "database: #{error.message}"
    [503, 'unavailable']
  end
end
