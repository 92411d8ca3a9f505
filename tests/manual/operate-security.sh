hermod --mode=standalone
administrator
hermod login --user admin >/dev/null
