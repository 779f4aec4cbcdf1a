require 'service'

class Carrier < Service
  post '/shipments/:key' do |key|
    sleep 0.05
    Database.query('INSERT INTO shipments VALUES ($1, $2) ON CONFLICT DO NOTHING', key, env['HTTP_IDEMPOTENCY_KEY'])
    [201, 'shipped']
  end
end

run Carrier
