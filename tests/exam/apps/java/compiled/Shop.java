import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.Executors;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/** A catalog that keeps nothing of a request. Like a framework, it makes some tens of kB of garbage for each. */
public class Shop {
    static String listItems() {
        return IntStream.range(0, 50)
            .mapToObj(number -> String.format("{\"id\": %d, \"name\": \"tea no. %d\"}", number, number))
            .collect(Collectors.joining(", ", "[", "]"));
    }

    static void respond(HttpExchange exchange, String type, String text) throws IOException {
        try (exchange) {
            byte[] body = text.getBytes(StandardCharsets.UTF_8);
            exchange.getResponseHeaders().set("Content-Type", type);
            exchange.sendResponseHeaders(200, body.length);
            exchange.getResponseBody().write(body);
        }
    }

    public static void main(String[] arguments) throws IOException {
        // This is longer than the ingress keeps an idle connection.
        System.setProperty("sun.net.httpserver.idleInterval", "75");
        System.setProperty("sun.net.httpserver.nodelay", "true");
        HttpServer server = HttpServer.create(new InetSocketAddress(8080), 512);
        server.createContext("/healthz", exchange -> respond(exchange, "text/plain", "ok"));
        server.createContext("/items", exchange -> respond(exchange, "application/json", listItems()));
        // Such a pool starts a thread for each request until it is full.
        server.setExecutor(Executors.newFixedThreadPool(200));
        Runtime.getRuntime().addShutdownHook(new Thread(() -> server.stop(2)));
        server.start();
    }
}
