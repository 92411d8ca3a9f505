import io.debezium.engine.DebeziumEngine;
import io.debezium.engine.format.Json;
import java.io.FileReader;
import java.util.Properties;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Captures and discards a given number of changes, configured by a properties file, and prints the elapsed seconds.
 * Timing starts at the first change, so startup is excluded.
 */
public final class Peer {
    public static void main(String[] arguments) throws Exception {
        var properties = new Properties();
        try (var file = new FileReader(arguments[0])) {
            properties.load(file);
        }
        long wanted = Long.parseLong(arguments[1]);
        var count = new AtomicLong();
        var ended = new CountDownLatch(1);
        var started = new AtomicLong();
        var engine = DebeziumEngine.create(Json.class).using(properties)
            .using((success, message, error) -> {
                if (!success) System.err.println(message);
                ended.countDown();
            })
            .notifying((records, committer) -> {
                started.compareAndSet(0, System.nanoTime());
                for (var record : records) committer.markProcessed(record);
                committer.markBatchFinished();
                if (count.addAndGet(records.size()) >= wanted) ended.countDown();
            })
            .build();
        var thread = Executors.newSingleThreadExecutor();
        thread.execute(engine);
        ended.await();
        double seconds = (System.nanoTime() - started.get()) / 1e9;
        System.out.println(seconds);
        System.out.flush();
        // Closing flushes the offsets. It can hang if unread rows remain, hence the timeout.
        var closing = new Thread(() -> {
            try {
                engine.close();
            } catch (java.io.IOException error) {
                error.printStackTrace();
            }
        });
        closing.start();
        closing.join(3000);
        Runtime.getRuntime().halt(count.get() < wanted ? 1 : 0);
    }
}
