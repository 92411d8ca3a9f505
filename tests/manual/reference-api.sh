hermod --mode=standalone
name TOKEN "$(sed -n 's|.*/setup#token=\([^ ]*\).*|\1|p; s|.*[?#/]token=\([^ &]*\).*|\1|p' node.out node.log | head -n 1)"
name PASSWORD "$PASSWORD"
