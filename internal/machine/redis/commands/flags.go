package commands

// Flags has the properties of a command. Code that treats some commands differently asks for a flag, and does not compare names.
type Flags uint64

// The flags.
const (
	// What a command does with its keys:

	Reads        Flags = 1 << iota // it shows values, and so needs the right to read its keys
	Writes                         // it changes keys
	IntoFirst                      // Writes applies only to its first key
	IntoSecond                     // Writes applies only to its second key
	Deletes                        // it only deletes keys, so it does not need their data
	Atomic                         // it uses its guarded keys in one step, also outside of a transaction
	Lists                          // it depends on any key
	Peeks                          // it reads only whether a key exists, its type or its TTL; as in Redis, that is not a use of the key
	ByName                         // it reads only the members or fields that its arguments name
	ShowsTTL                       // its reply depends on the time until the key expires
	ShowsVersion                   // its reply has the version, so it needs a value that is stored

	// How the replies for single keys become one, if the command has several keys and is not Atomic. Without these flags it replies OK.

	Sums     // it adds up their numbers
	Collects // it has an array with an item for each key

	// When it can run:

	Open              // clients need not say who they are
	ForSubscribers    // a connection can send it while it is subscribed with RESP2
	Queues            // it can be part of a transaction; the server adds this flag to the commands of package exec
	InScripts         // scripts can call it, although package exec lacks it
	BeginsTransaction // it begins or prepares a transaction, so Redis refuses it within one
	EndsTransaction   // it ends a transaction, and is not queued in it
	Commits           // it executes the queued commands
	Barrier           // it begins when all earlier commands with keys have ended
	Quick             // it has no key, and never takes long
	Slow              // it may take long even for a small key, because a negative count repeats members

	// What it needs:

	Blocks      // outside of transactions and scripts, it may wait for a write
	NeedsQueues // the members must have agreed on core.FormatQueues

	// What its arguments are:

	SetOptions    // after a key and a value it takes the conditions NX and XX, and GET, which needs the right to read
	NamesDatabase // after two keys it takes the option DB
	HasSource     // the first one is the source of a script
	Publishes     // a channel and a message, which has its own size limit
	Subscribes    // channels or patterns

	// How it is refused:

	Inspects      // it only asks about the server, so a refusal is not a sign of a broken application
	PartlyRefused // some of its subcommands are refused, and count as unsupported
	NeverFails    // it cannot fail in Redis, so callers do not look at the reply, and a refusal must be refusal.Loud
)

// WhenRefused has the flags that also apply in a database that lacks the command.
const WhenRefused = ForSubscribers | Inspects | NeverFails

// Has reports whether the command has one of some flags.
func (c *Command) Has(f Flags) bool { return c.Flags&f != 0 }

// AccessTo returns Reads, Writes or both for one of the command's keys, which count from 0.
func (c *Command) AccessTo(key int) Flags {
	if isSource := c.Has(IntoFirst) && key != 0 || c.Has(IntoSecond) && key != 1; isSource {
		return Reads
	}
	return c.Flags & (Reads | Writes)
}

// IsScript reports whether the command runs a script.
func (c *Command) IsScript() bool { return c.Keys == Counted }
