package store

// Got is the result of GetMany for one key.
type Got struct {
	Key    string
	Result *GetResult
	Err    error // as returned by Get
}

// Item is one write of PutMany or DeleteMany.
type Item struct {
	Key     string
	Value   []byte   // PutMany copies it before it takes the next item; DeleteMany ignores it
	Context *Context // as for Put and Delete; may be nil
}

// Wrote is the result of PutMany or DeleteMany for one item.
type Wrote struct {
	Key     string
	Context *Context
	Err     error // as returned by Put or Delete
}
