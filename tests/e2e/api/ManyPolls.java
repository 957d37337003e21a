// Opens 300 long polls with Java's own client, and then activates a kill switch. Arguments: URL AUTHORIZATION
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse.BodyHandlers;
import java.util.stream.Stream;

class ManyPolls {
    static HttpRequest.Builder request(String[] arguments, String path) {
        return HttpRequest.newBuilder(URI.create(arguments[0] + path)).header("Authorization", arguments[1]);
    }

    public static void main(String[] arguments) throws Exception {
        var client = HttpClient.newBuilder().proxy(HttpClient.Builder.NO_PROXY).build();
        var metrics = request(arguments, "/metrics").build();
        client.send(metrics, BodyHandlers.ofString()); // all further requests share its connection
        var poll = request(arguments, "/v1/flags/PROMPT_MODE?index=1000000&wait=60s").build();
        var polls = Stream.generate(() -> client.sendAsync(poll, BodyHandlers.discarding())).limit(300).toList();
        while (!client.send(metrics, BodyHandlers.ofString()).body().contains("_requests_in_flight 301\n"))
            Thread.sleep(50);
        var stop = request(arguments, "/v1/kill-switches/DISABLE_NEW/activate").header("Content-Type", "application/json");
        var answer = client.send(stop.POST(HttpRequest.BodyPublishers.ofString("{\"reason\": \"test\"}")).build(), BodyHandlers.discarding());
        System.out.printf("%s %d, and %d polls have ended%n", answer.version(), answer.statusCode(), polls.stream().filter(one -> one.isDone()).count());
        System.exit(0);
    }
}
