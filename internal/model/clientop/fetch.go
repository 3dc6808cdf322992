package clientop

// Nobody knows the size of a value before it is read. So a read begins with an allowance. For a larger value it gets only the size, and
// runs again when its shard has reserved that much memory. Package node has the rules.

const (
	// SmallReadBytes is the allowance of a read that has reserved no memory.
	SmallReadBytes = 64 << 10

	// AnyBytes is an allowance above the size of all values.
	AnyBytes = 1 << 30

	// headBytes is the size up to which FetchHead gets a value all the same, because leaving it out would cost more.
	headBytes = 512
)

// Fetch says whether the sender of a request needs the data of a value.
type Fetch uint8

// The kinds of Fetch.
const (
	// FetchValue gets the data, and waits for memory if necessary.
	FetchValue Fetch = iota
	// FetchIfAllowed lets an OpGuardedGet end with GuardedValue.Omitted instead of waiting. Its sender may ask again with
	// Request.ExpectedBytes.
	FetchIfAllowed
	// FetchHead needs only the type, the expiry and the version. A guarded value may have Omitted, and the whole values of an ordinary
	// key may be empty, also those of Options.Previous. An OpGet also needs Request.Names.
	FetchHead
)

// HeadBytes returns the size up to which FetchHead gets a value with an allowance, which may be 0.
func HeadBytes(allowance int) int {
	if allowance == 0 {
		return headBytes
	}
	return min(headBytes, allowance)
}

// Exceeds reports whether a size is above an allowance. The allowance 0 is no limit.
func Exceeds(bytes, allowance int) bool { return allowance != 0 && bytes > allowance }

// ReadLimiter has given a request its allowance. The machine that runs the request calls one of the methods when it has ended.
type ReadLimiter interface {
	// Repeat takes over a request that has had no effect, because its value has so many bytes. The client gets no reply yet.
	Repeat(q *Request, bytes int)
	// End notes that the client gets its reply, and that the value has so many bytes.
	End(q *Request, bytes int)
}
