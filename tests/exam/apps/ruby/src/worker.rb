require 'database'
require 'net/http'

# An order is leased, so it comes up again if its worker dies or fails.
TAKE = <<~SQL.freeze
  UPDATE orders SET due = now() + interval '8 seconds'
  WHERE key = (SELECT key FROM orders WHERE due <= now() ORDER BY due LIMIT 1 FOR UPDATE SKIP LOCKED)
  RETURNING key
SQL

def ship(key)
  Net::HTTP.start('carrier', 8080, open_timeout: 2, read_timeout: 4, write_timeout: 4) do |carrier|
    headers = { 'Content-Type' => 'text/plain', 'Idempotency-Key' => key }
    carrier.post("/shipments/#{key}", '', headers).value # This raises unless the status is 2xx.
  end
end

stopping = false
trap('TERM') { stopping = true }
until stopping
  begin
    key = Database.query(TAKE).dig(0, 0)
    next sleep(0.2) unless key

    ship(key)
    Database.query('DELETE FROM orders WHERE key = $1', key)
  rescue StandardError => e
    puts "#{e.class}: #{e.message}"
    sleep 0.5
  end
end
