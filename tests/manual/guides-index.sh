. "$manual/guide.sh"

before_2() { hermod status; }
