package box

// Box holds the content of a public type, which embeds it under an unexported name. It has no exported fields or
// methods, so only the functions of this package can reach the content.
type Box[T any] struct{ value T }

func (b *Box[T]) content() *T { return &b.value }

// Content returns the content of b.
func Content[T any](b Box[T]) T { return b.value }

// Holder is a pointer to a value that embeds a Box.
type Holder[T any] interface{ content() *T }

// Open returns a pointer to the content of h.
func Open[T any](h Holder[T]) *T { return h.content() }
