package core

import "fmt"

// ReqID identifies a request that waits for a reply. It consists of shard, machine, slot and
// generation, so that the reply finds its slot by index, and a late reply does not match. Peers
// return the ID and do not interpret it.
type ReqID uint64

// Machine names the machine of an event loop that waits for a reply.
type Machine uint8

// The machines.
const (
	MachineCoordinator Machine = iota
	MachineHandoff
	MachineMembership
	MachineAntiEntropy
	MachineRemoval
	// MachineOutside is not a machine: the shell itself waits for the result of a request to
	// this node. Messages to peers never have it.
	MachineOutside
	MachineGuarded
	// MachineLease sends messages that have no reply.
	MachineLease
	MachineBarrier
)

// The bits of each part of a ReqID. MaxSlots limits the pending requests of one machine in one
// shard.
const (
	shardBits      = 12
	machineBits    = 4
	slotBits       = 20
	generationBits = 28

	MaxShards = 1 << shardBits
	MaxSlots  = 1 << slotBits
)

// NewReqID returns a ReqID with these parts. It keeps only the low bits of generation.
func NewReqID(shard int, m Machine, slot, generation uint32) ReqID {
	id := uint64(shard)<<(machineBits+slotBits+generationBits) |
		uint64(m)<<(slotBits+generationBits) |
		uint64(slot)<<generationBits |
		uint64(generation)&(1<<generationBits-1)
	return ReqID(id)
}

// Shard returns the index of the waiting shard.
func (r ReqID) Shard() int { return int(r >> (machineBits + slotBits + generationBits)) }

// Machine returns the waiting machine.
func (r ReqID) Machine() Machine {
	return Machine(r >> (slotBits + generationBits) & (1<<machineBits - 1))
}

// Slot returns the index of the machine's waiting slot.
func (r ReqID) Slot() uint32 { return uint32(r >> generationBits & (1<<slotBits - 1)) }

// Generation returns the generation of the slot: how often it was used, modulo its bits.
func (r ReqID) Generation() uint32 { return uint32(r & (1<<generationBits - 1)) }

// String returns the parts with dots between them, for traces.
func (r ReqID) String() string {
	return fmt.Sprintf("%d.%d.%d.%d", r.Shard(), r.Machine(), r.Slot(), r.Generation())
}
