import java.net.URI;
import software.amazon.awssdk.auth.credentials.AwsBasicCredentials;
import software.amazon.awssdk.regions.Region;
import software.amazon.awssdk.services.sqs.SqsClient;

/** Prints and deletes one message. The SDK checks the digests of its body and its attributes. */
public class Consumer {
    public static void main(String[] arguments) {
        var sqs = SqsClient.builder()
            .endpointOverride(URI.create(arguments[0] + "/api/queues"))
            .region(Region.of("any"))
            .credentialsProvider(() -> AwsBasicCredentials.create("any", arguments[1]))
            .build();
        var url = sqs.getQueueUrl(request -> request.queueName("orders")).queueUrl();

        var message = sqs
            .receiveMessage(request -> request.queueUrl(url).waitTimeSeconds(20).messageAttributeNames("All"))
            .messages()
            .get(0);
        sqs.deleteMessage(request -> request.queueUrl(url).receiptHandle(message.receiptHandle()));
        System.out.println(message.messageAttributes().size() + " " + message.body());
    }
}
