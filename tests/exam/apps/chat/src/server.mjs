import { createServer } from 'node:http';
import { Redis } from 'ioredis';
import { WebSocketServer } from 'ws';

const options = { host: 'redis', password: process.env.REDIS_PASSWORD, connectTimeout: 5000, keepAlive: 10_000, socketTimeout: 5000 };
const publisher = new Redis({ ...options, commandTimeout: 2000, enableOfflineQueue: false });
const subscriber = new Redis({ ...options, maxRetriesPerRequest: null });
for (const client of [publisher, subscriber]) client.on('error', (error) => console.error('redis:', error.message));

const server = createServer((request, response) => response.writeHead(request.url === '/healthz' ? 200 : 404).end());
server.keepAliveTimeout = 75_000;
const sockets = new WebSocketServer({ server, path: '/socket', maxPayload: 65536 });
sockets.on('connection', (socket) => {
  socket.alive = true;
  socket.on('error', (error) => console.error('socket:', error.message));
  socket.on('pong', () => (socket.alive = true));
  socket.on('message', (text) => publisher.publish('room', text).catch(() => socket.send('{"error": "not delivered"}')));
});
// Without pings, socketTimeout would never find the subscriber's connection dead.
setInterval(() => subscriber.ping().catch(() => {}), 5000).unref();
subscriber.on('message', (channel, text) => sockets.clients.forEach((socket) => socket.send(text)));
const heartbeat = setInterval(() => sockets.clients.forEach((socket) => {
  if (!socket.alive) return socket.terminate();
  socket.alive = false;
  socket.ping();
}), 30_000);

// A pod that cannot pass on a message yet must not become ready.
await Promise.all([new Promise((resolve) => publisher.once('ready', resolve)), subscriber.subscribe('room')]);
server.listen(8080);
process.once('SIGTERM', () => {
  setTimeout(() => process.exit(1), 30_000).unref();
  clearInterval(heartbeat);
  sockets.clients.forEach((socket) => socket.close(1001, 'going away'));
  server.close(() => [publisher, subscriber].forEach((client) => client.disconnect()));
});
