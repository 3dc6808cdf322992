package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/dynamo-kv/dynamo"
)

// cart is a shopping cart that is stored as one JSON value.
type cart struct {
	key      string
	items    map[string]int  // quantity by product
	siblings int             // number of values that load has merged
	seen     *dynamo.Context // covers these values, so that save replaces exactly them
}

// load reads a cart. Concurrent writes leave several values, called siblings. load merges them: it
// keeps each product with its largest quantity.
func load(ctx context.Context, db dynamo.Store, key string) (*cart, error) {
	result, err := db.Get(ctx, key)
	if quorum, ok := errors.AsType[*dynamo.QuorumError](err); ok && quorum.FallbacksOnly {
		// No owner can be reached. The customer shops on with an empty cart, which is merged with the stored one later.
		return &cart{key: key, items: map[string]int{}}, nil
	}
	if err != nil && !errors.Is(err, dynamo.ErrKeyNotFound) { // a missing key is an empty cart
		return nil, err
	}
	c := &cart{key: key, items: map[string]int{}, siblings: len(result.Values), seen: result.Context}
	for _, sibling := range result.Values {
		var items map[string]int
		if err := json.Unmarshal(sibling.Data, &items); err != nil {
			return nil, fmt.Errorf("decode %s: %w", key, err)
		}
		for product, quantity := range items {
			c.items[product] = max(c.items[product], quantity)
		}
	}
	return c, nil
}

// save writes the cart. What others have written since load stays as a sibling.
func (c *cart) save(ctx context.Context, db dynamo.Store) error {
	data, err := json.Marshal(c.items)
	if err != nil {
		return err
	}
	seen, err := db.Put(ctx, c.key, data, c.seen)
	if err != nil {
		return err
	}
	c.seen = seen
	return nil
}

// shopWithValue lets two devices change a cart without seeing each other's change.
func shopWithValue(ctx context.Context, db dynamo.Store, key string) error {
	phone := &cart{key: key, items: map[string]int{"milk": 1, "tea": 2}}
	if err := phone.save(ctx, db); err != nil {
		return err
	}
	laptop, err := load(ctx, db, key)
	if err != nil {
		return err
	}
	fmt.Println("as a value:", laptop.items)

	fmt.Println("  the phone adds bread, and the laptop removes milk")
	phone.items["bread"] = 1
	delete(laptop.items, "milk")
	if err := errors.Join(phone.save(ctx, db), laptop.save(ctx, db)); err != nil {
		return err
	}

	// The merge cannot tell whether one device has removed the milk or the other has added it.
	merged, err := load(ctx, db, key)
	if err != nil {
		return err
	}
	fmt.Printf("  %d siblings merge to %v\n", merged.siblings, merged.items)

	if err := merged.save(ctx, db); err != nil {
		return err
	}
	saved, err := load(ctx, db, key)
	if err != nil {
		return err
	}
	fmt.Printf("  the next save leaves %d value\n", saved.siblings)
	return nil
}
