# A session store over plain HTTP, with curl and jq. Load it with: . ./sessions.sh
# It keeps each session until a logout, or until it was not used for the time IDLE.
# The functions exit with 1 if there is no session, and with 2 after an error.
: "${DYNAMO_URL:=http://127.0.0.1:7171}" "${IDLE:=30m}"

# session_create USER starts a session, and prints its ID for a cookie.
session_create() (
	id=$(od -An -N16 -tx1 /dev/urandom | tr -d ' \n')
	session_write "$id" user "$1" && echo "$id"
)

# session_load ID prints the fields of a session as JSON, and extends it without writing them.
session_load() (
	answer=$(session_request GET maps "$1") || exit
	# A write that races with a logout creates the map again, but without the field "user".
	fields=$(printf %s "$answer" | jq -c '.fields | select(has("user"))')
	[ -n "$fields" ] && session_request PUT ttl "$1" "?ttl=$IDLE" && printf '%s\n' "$fields"
)

# session_set ID FIELD VALUE changes one field. Of two concurrent changes of it, the later one stays.
session_set() (
	[ "$2" != user ] || { echo 'the field "user" cannot change; create a new session' >&2; exit 2; }
	session_write "$@"
)

# session_destroy ID ends a session.
session_destroy() { session_request DELETE maps "$1"; }

# session_write ID FIELD VALUE sets a field and the expiry in one step, so that no session stays for ever.
session_write() {
	session_request POST maps "$1" "?ttl=$IDLE" \
		"$(jq -cn --arg field "$2" --arg value "$3" '{put: {($field): $value}}')" >/dev/null
}

# session_request METHOD ROUTE ID [QUERY [BODY]] sends a request, and prints the body of its answer.
session_request() (
	id=$(jq -rn --arg id "$3" '$id | @uri') # it comes from a cookie
	answer=$(curl -sS -X "$1" --data-raw "${5-}" -w '%{http_code}' "$DYNAMO_URL/v1/$2/session:$id${4-}")
	case $answer in
	*20[04]) printf %s "${answer%???}" ;;
	*'"code":"not_found"'*404) exit 1 ;;
	*) printf '%s\n' "$answer" >&2 && exit 2 ;;
	esac
)
