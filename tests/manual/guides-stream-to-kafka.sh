. "$manual/guide.sh"

# `scripts/kafka` installs Kafka's jars without its shell scripts; these functions run the same classes.
jars="$("$ROOT/scripts/kafka")/libs/*"
kafka() { java -Xms64m -Xmx384m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData -Dlog4j2.level=OFF -cp "$jars" "$@"; }
kafka-topics.sh() { kafka org.apache.kafka.tools.TopicCommand "$@"; }
kafka-console-consumer.sh() { kafka org.apache.kafka.tools.consumer.ConsoleConsumer "$@"; }

cat >server.properties <<PROPERTIES
process.roles=broker,controller
node.id=1
controller.quorum.voters=1@127.0.0.1:9093
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093
log.dirs=$PWD/kafka
offsets.topic.replication.factor=1
offsets.topic.num.partitions=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
transaction.state.log.num.partitions=1
group.initial.rebalance.delay.ms=0
PROPERTIES
{
    kafka kafka.tools.StorageTool format --config server.properties --cluster-id aGVybW9kLWhlcm1vZC0wMQ
    kafka kafka.Kafka server.properties
} >kafka.log 2>&1 &
start_postgres
kafka_listens() { : </dev/tcp/127.0.0.1/9092; }
until_true kafka_listens

# Succeeds once the sink has written $1 messages since Hermod last started.
written() { curl -s --max-time 5 localhost:8080/metrics | grep "^hermod_engine_sink_writes_total.* $1\$"; }

before_3() { until_true written 2; }
before_5() { until_true written 4; }
after() { query_returns 'SELECT count(*) FROM pg_replication_slots' 0; }
