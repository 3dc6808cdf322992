package testaccess

import "github.com/dynamo-kv/dynamo/internal/host/wholenode"

// Handle is embedded in dynamo.Node. It has no exported fields or methods, so other modules cannot use it.
type Handle struct {
	service **wholenode.Service // the field of the node
	options *wholenode.Options  // of that service; a pointer, so that Node stays comparable
}

// NewHandle returns the handle of a node whose field s has a service with these options.
func NewHandle(s **wholenode.Service, o wholenode.Options) Handle { return Handle{s, &o} }

func (h *Handle) handle() *Handle { return h }

// Node is a *dynamo.Node.
type Node interface{ handle() *Handle }

// Service returns the service of a node.
func Service(n Node) *wholenode.Service { return *n.handle().service }

// Options returns the options of a node's service.
func Options(n Node) wholenode.Options { return *n.handle().options }

// Reconfigure replaces the service of a node that is not started by one with other options.
func Reconfigure(n Node, o wholenode.Options) (err error) {
	h := n.handle()
	h.options = &o
	*h.service, err = wholenode.New(o)
	return err
}
