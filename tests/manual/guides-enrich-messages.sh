. "$manual/guide.sh"
