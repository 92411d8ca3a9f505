. "$manual/guide.sh"
follow_guide index 1
PATH="$(dirname "$("$ROOT/scripts/pypi" boto3)"):$PATH"

before_2() { until_true runs_version fulfillment 1; }
after() { [[ "$(grep -o '[0-9]' done.txt | xargs)" == '1 2 3' ]]; }
