require 'service'

class Web < Service
  post '/orders/:key' do |key|
    Database.query('INSERT INTO orders (key) VALUES ($1) ON CONFLICT DO NOTHING', key)
    [202, 'accepted']
  end

  get '/shipments/:key' do |key|
    shipments = Database.query('SELECT key FROM shipments WHERE key = $1', key)
    shipments.empty? ? [404, 'pending'] : "shipped\n" * shipments.size
  end
end

run Web
