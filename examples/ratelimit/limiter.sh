# A rate limiter over plain HTTP, with curl and jq. Load it with: . ./limiter.sh
# It allows each user LIMIT requests in each WINDOW of seconds, approximately.
: "${DYNAMO_URL:=http://127.0.0.1:7171}" "${LIMIT:=3}" "${WINDOW:=60}"

# allow USER [UNIX-TIME] counts a request. It exits with 0 if that is within the limit, with 1
# if it is not, and with 2 if the cluster cannot count it.
allow() (
	user=$(jq -rn --arg user "$1" '$user | @uri')
	# The window is a part of the key. The TTL only removes old counters: each request sets it
	# anew, so it would never end the window of a user who keeps trying.
	key="rate:$user:$((${2:-$(date +%s)} / WINDOW))"
	answer=$(curl -fsS -d '{"add":1}' "$DYNAMO_URL/v1/counters/$key?ttl=$((2 * WINDOW))s") || exit 2
	[ "$(printf %s "$answer" | jq .value)" -le "$LIMIT" ]
)
