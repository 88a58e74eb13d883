// Answers echo, and sends each other node a heartbeat every 100 ms, with all that differs between ordinary runs.
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;

public class Heartbeat {
    static final ScheduledExecutorService pool = Executors.newScheduledThreadPool(2);
    static final Set<String> heard = ConcurrentHashMap.newKeySet();

    // The text of a field of a message, up to one of these characters. The bench writes no spaces.
    static String field(String line, String name, String ends) {
        int start = line.indexOf("\"" + name + "\":") + name.length() + 3, end = start;
        while (ends.indexOf(line.charAt(end)) < 0) end++;
        return line.substring(start, end);
    }

    static void send(String src, String dest, String body) {
        System.out.println("{\"src\":" + src + ",\"dest\":" + dest + ",\"body\":{" + body + "}}");
    }

    static void beat(String own, String[] all) {
        String note = System.currentTimeMillis() + " " + System.nanoTime() + " " + Math.random() + " "
            + UUID.randomUUID() + " " + new Object().hashCode() + " "
            + Thread.currentThread().getName() + " " + heard.size();
        for (String other : all)
            if (!other.equals(own)) send(own, other, "\"type\":\"beat\",\"note\":\"" + note + "\"");
    }

    static void handle(String line) {
        String src = field(line, "src", ",}"), own = field(line, "dest", ",}"), type = field(line, "type", ",}");
        if (type.equals("\"beat\"")) {
            heard.add(src);
            return;
        }
        String reply = "\"in_reply_to\":" + field(line, "msg_id", ",}");
        if (type.equals("\"init\"")) {
            String[] all = field(line, "node_ids", "]").substring(1).split(",");
            pool.scheduleAtFixedRate(() -> beat(own, all), 100, 100, TimeUnit.MILLISECONDS);
            send(own, src, reply + ",\"type\":\"init_ok\"");
        } else {
            send(own, src, reply + ",\"type\":\"echo_ok\",\"echo\":" + field(line, "echo", ",}"));
        }
    }

    public static void main(String[] arguments) {
        new BufferedReader(new InputStreamReader(System.in)).lines().forEach(line -> pool.execute(() -> handle(line)));
    }
}
