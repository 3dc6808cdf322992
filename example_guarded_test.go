package dynamo_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/dynamo-kv/dynamo"
)

// printer is what a lock protects. It refuses a holder whose token is older than one that it has seen, because a holder
// that was paused cannot know that its lock has expired.
type printer struct{ highest uint64 }

func (p *printer) print(token uint64, text string) {
	if token < p.highest {
		fmt.Println("refused:", text)
		return
	}
	p.highest = token
	fmt.Println("printed:", text)
}

// A lock with a TTL, with the version as a fencing token. A client works in the same way.
func ExampleNode_Guarded() {
	ctx := context.Background()

	config := dynamo.DefaultConfig()
	config.N, config.R, config.W = 1, 1, 1
	config.StorageEngine = "memory"
	node, err := dynamo.NewNode("n1", "127.0.0.1:0", config)
	if err != nil {
		log.Fatal(err)
	}
	if err := node.Start(); err != nil {
		log.Fatal(err)
	}
	defer func() { _ = node.Stop() }()

	lock := node.Guarded("lock/printer", dynamo.WithTTL(time.Minute), dynamo.WithTimeout(30*time.Second))
	ann, err := lock.Put(ctx, []byte("ann"), dynamo.IfMissing())
	if err != nil {
		log.Print(err)
		return
	}
	_, err = lock.Put(ctx, []byte("bob"), dynamo.IfMissing())
	fmt.Println("bob must wait:", errors.Is(err, dynamo.ErrConditionFailed))

	var p printer
	p.print(ann, "ann's letter")

	// With the condition, Ann cannot release a lock that has expired and that somebody else holds.
	if _, err := lock.Delete(ctx, dynamo.IfVersion(ann)); err != nil {
		log.Print(err)
		return
	}
	bob, err := lock.Put(ctx, []byte("bob"), dynamo.IfMissing())
	if err != nil {
		log.Print(err)
		return
	}
	p.print(bob, "bob's letter")
	p.print(ann, "a late page of ann")

	// Output:
	// bob must wait: true
	// printed: ann's letter
	// printed: bob's letter
	// refused: a late page of ann
}

// A lock that renews itself until it is released. A client works in the same way.
func ExampleLock() {
	ctx := context.Background()

	config := dynamo.DefaultConfig()
	config.N, config.R, config.W = 1, 1, 1
	config.StorageEngine = "memory"
	node, err := dynamo.NewNode("n1", "127.0.0.1:0", config)
	if err != nil {
		log.Fatal(err)
	}
	if err := node.Start(); err != nil {
		log.Fatal(err)
	}
	defer func() { _ = node.Stop() }()

	key := node.Guarded("lock/printer", dynamo.WithTTL(time.Minute))
	lock, err := key.Lock(ctx)
	if err != nil {
		log.Print(err)
		return
	}
	_, err = key.TryLock(ctx)
	fmt.Println("others must wait:", errors.Is(err, dynamo.ErrLocked))

	var p printer
	for _, page := range []string{"page 1", "page 2"} {
		if lock.Context().Err() != nil { // it ends before the lock can expire
			break
		}
		p.print(lock.Token(), page)
	}
	fmt.Println("error of the release:", lock.Unlock())

	// Output:
	// others must wait: true
	// printed: page 1
	// printed: page 2
	// error of the release: <nil>
}
