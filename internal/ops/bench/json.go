package bench

import (
	"math/rand/v2"
	"strconv"
)

const (
	hexDigits    = "0123456789abcdef"
	base64Digits = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"

	// sessionHead is the beginning of a session. Each of the characters that expand lists stands for a random part.
	sessionHead = `{"id":"####","user":{"id":%,"name":"~ ~","email":"~.~%@example.com","roles":["customer","~"],"verified":true},` +
		`"locale":"en-US","currency":"USD","created_at":1767%,"last_seen_at":1767%,"device_id":"##-##",` +
		`"user_agent":"Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/131.0.%.0 Safari/537.36",` +
		`"access_token":"eyJhbGciOiJIUzI1NiJ9.^^^^^^^^^^^^^^.^^^^^","refresh_token":"^^^^^","experiments":{"~":"~","~":"~"},"viewed":[`
	// shortHead is the beginning of a session that has no room for sessionHead.
	shortHead = `{"user":%,"name":"~ ~","viewed":[`
	// viewedPage is an element of the list that fills a session. The token after the list takes the remaining bytes.
	viewedPage = `{"path":"/products/~-~/%","referrer":"~","at":1767%},`
	tokenStart = `],"csrf":"`
	tokenEnd   = `"}`
)

// AppendSession appends a JSON document of exactly size bytes, like the session of a web shop. Its field names repeat, and its
// tokens and numbers are random, so that many sessions together compress to about half. If size is too small for an object,
// the document is a number.
func AppendSession(b []byte, size int, random *rand.Rand) []byte {
	start, end := len(b), len(b)+size
	listEnd := end - len(tokenStart) - len(tokenEnd)
	if b = expand(b, sessionHead, random); len(b) > listEnd {
		b = expand(b[:start], shortHead, random)
	}
	if len(b) > listEnd {
		return appendDigits(b[:start], "12345678", size, random)
	}
	for {
		longer := expand(b, viewedPage, random)
		if len(longer) > listEnd {
			break
		}
		b = longer
	}
	if b[len(b)-1] == ',' {
		b = b[:len(b)-1]
	}
	b = append(b, tokenStart...)
	return append(appendDigits(b, hexDigits, end-len(tokenEnd)-len(b), random), tokenEnd...)
}

// expand appends a template, with a random part for each of its placeholders.
func expand(b []byte, template string, random *rand.Rand) []byte {
	words := [...]string{
		"amber", "basket", "canvas", "denim", "email", "flannel", "garden", "harbor", "indigo", "jacket", "kitchen", "linen",
		"marble", "newsletter", "outdoor", "premium", "quartz", "running", "search", "travel", "urban", "vintage", "walnut", "yellow",
	}
	for i := range len(template) {
		switch c := template[i]; c {
		case '#':
			b = appendDigits(b, hexDigits, 8, random)
		case '^':
			b = appendDigits(b, base64Digits, 8, random)
		case '%':
			b = strconv.AppendInt(b, 100_000+random.Int64N(900_000), 10)
		case '~':
			b = append(b, words[random.IntN(len(words))]...)
		default:
			b = append(b, c)
		}
	}
	return b
}

// appendDigits appends n random ones of some digits, whose number must be a power of two up to 256.
func appendDigits(b []byte, digits string, n int, random *rand.Rand) []byte {
	var bits uint64
	for i := range n {
		if i%8 == 0 {
			bits = random.Uint64()
		}
		b = append(b, digits[int(bits&0xff)&(len(digits)-1)])
		bits >>= 8
	}
	return b
}
