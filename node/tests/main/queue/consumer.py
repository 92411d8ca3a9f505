"""Uses the empty queue `orders` through boto3. The arguments are the node's URL and the secret."""

import datetime
import hashlib
import json
import sys
import urllib.request
from unittest import mock

import boto3
from botocore.config import Config
from botocore.exceptions import ClientError

NODE, SECRET = sys.argv[1:]


def client(secret):
    return boto3.client(
        "sqs",
        endpoint_url=f"{NODE}/api/queues",
        region_name="any",
        aws_access_key_id="any",
        aws_secret_access_key=secret,
        config=Config(proxies={}, retries={"total_max_attempts": 1}),
    )


def send(body):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    headers = {"Content-Type": "application/json"}
    opener.open(urllib.request.Request(f"{NODE}/api/webhooks/in", json.dumps(body).encode(), headers))


def error_of(action, **parameters):
    try:
        action(**parameters)
    except ClientError as error:
        return error.response["Error"]["QueryErrorCode"]
    return None


sqs = client(SECRET)
queue = {"QueueUrl": sqs.get_queue_url(QueueName="orders")["QueueUrl"]}


def receive(wait=20):
    return sqs.receive_message(
        **queue,
        MaxNumberOfMessages=500,
        WaitTimeSeconds=wait,
        VisibilityTimeout=600,
        MessageSystemAttributeNames=["All"],
        MessageAttributeNames=["All"],
    ).get("Messages", [])


def entries(count, receipt="none"):
    return [{"Id": str(number), "ReceiptHandle": receipt} for number in range(count)]


def check_attempts():
    for version in (1, 2):
        send({"customer": "Åsa B", "version": version})

    [first] = receive()
    assert first["MD5OfBody"] == hashlib.md5(first["Body"].encode()).hexdigest()
    assert first["Attributes"]["MessageGroupId"] == "%C3%85sa%20B"
    assert first["MessageAttributes"]["operation"]["StringValue"] == "event"
    assert receive(wait=0) == []

    counts = sqs.get_queue_attributes(**queue, AttributeNames=["All"])["Attributes"]
    assert counts["ApproximateNumberOfMessages"] == counts["ApproximateNumberOfMessagesNotVisible"] == "1"

    late = {**queue, "ReceiptHandle": first["ReceiptHandle"]}
    sqs.change_message_visibility(**late, VisibilityTimeout=0)
    assert error_of(sqs.change_message_visibility, **late, VisibilityTimeout=9) == "MessageNotInflight"
    [again] = receive()
    assert again["MessageId"] == first["MessageId"]
    assert again["Attributes"]["ApproximateReceiveCount"] == "2"
    assert error_of(sqs.delete_message, **late) == "ReceiptHandleIsInvalid"

    batch = [*entries(2, again["ReceiptHandle"]), {"Id": "bad", "ReceiptHandle": "none"}]
    result = sqs.delete_message_batch(**queue, Entries=batch)
    assert len(result["Successful"]) == 2
    assert [entry["Id"] for entry in result["Failed"]] == ["bad"]
    assert json.loads(receive()[0]["Body"])["version"] == 2


def check_bad_requests():
    for action, parameters, code in [
        (sqs.receive_message, {"MaxNumberOfMessages": 501}, "InvalidParameterValue"),
        (sqs.receive_message, {"WaitTimeSeconds": 21}, "InvalidParameterValue"),
        (sqs.receive_message, {"VisibilityTimeout": 43201}, "InvalidParameterValue"),
        (sqs.delete_message, {"ReceiptHandle": "x" * 131072}, "InvalidParameterValue"),
        (sqs.delete_message_batch, {"Entries": []}, "EmptyBatchRequest"),
        (sqs.delete_message_batch, {"Entries": entries(501)}, "TooManyEntriesInBatchRequest"),
        (sqs.delete_message_batch, {"Entries": entries(1) * 2}, "BatchEntryIdsNotDistinct"),
        (sqs.get_queue_attributes, {"AttributeNames": ["Color"]}, "InvalidAttributeName"),
        (sqs.send_message, {"MessageBody": "x"}, "UnsupportedOperation"),
    ]:
        assert error_of(action, **queue, **parameters) == code, code


def check_strangers():
    assert error_of(sqs.get_queue_url, QueueName="other") == "QueueDoesNotExist"

    long_ago = datetime.datetime(2020, 1, 1, tzinfo=datetime.UTC)
    for name in ("orders", "other"):
        assert error_of(client("wrong").get_queue_url, QueueName=name) == "SignatureDoesNotMatch"
        with mock.patch("botocore.auth.get_current_datetime", return_value=long_ago):
            assert error_of(client(SECRET).get_queue_url, QueueName=name) == "RequestExpired"


check_attempts()
check_bad_requests()
check_strangers()
