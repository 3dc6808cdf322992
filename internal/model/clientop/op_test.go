package clientop_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

// Nodes of different releases send each other these numbers.
func TestNumbersOfOperations(t *testing.T) {
	released := "get put delete inspect inspect_hint sum join change restore list update guarded_get guarded_write guarded_list restore_slice range watch lease"
	for i, name := range strings.Fields(released) {
		if op := clientop.Op(i + 1); op.String() != name || op.Base() != op {
			t.Errorf("operation %d is %v with the base %v; want %s", i+1, op, op.Base(), name)
		}
	}
}

func TestEachOperationIsDescribed(t *testing.T) {
	for op := clientop.OpGet; op < clientop.OpsWithVariants; op++ {
		info := op.Info()
		if info.Name == "" || op.Base() >= clientop.Ops {
			t.Errorf("operation %d has no row in the table", op)
		}
		if info.Title != "" && info.Counted == 0 {
			t.Errorf("no metric counts %q", info.Title)
		}
		if !op.IsWrite() && info.Retry != clientop.RetryAlways {
			t.Errorf("%v is no write, but may not be retried", op)
		}
	}
	if unknown := clientop.Op(255); unknown.IsWrite() || unknown.Info().Right != clientop.RightAdmin {
		t.Errorf("an unknown operation is %+v", unknown.Info())
	}
}

func TestEachOptionIsDescribed(t *testing.T) {
	for op := range clientop.Op(clientop.OpsWithVariants) {
		for option := range op.Info().Takes.All {
			if option.GoName() == "" {
				t.Errorf("the option %b of %v has no name", option, op)
			}
		}
	}
}

// Each flag can be set by its name, is then the only given option, and can be cleared.
func TestFlags(t *testing.T) {
	for flag := range clientop.Flags.All {
		var o clientop.Options
		name := flag.AppendFlags(nil)[0]
		*o.FlagNamed(name) = true
		if o.Given() != flag {
			t.Errorf("%s sets %b; want %b", name, o.Given(), flag)
		}
		o.ClearFlags(^flag)
		kept := o.Given() == flag
		o.ClearFlags(flag)
		if !kept || o != (clientop.Options{}) {
			t.Errorf("%s is kept: %t; cleared it leaves %+v", name, kept, o)
		}
	}
	if new(clientop.Options).FlagNamed("r") != nil {
		t.Error("r is a flag")
	}
	if names := clientop.OpPut.Info().Takes.AppendFlags([]string{"w"}); !slices.Equal(names, []string{"w", "overwrite"}) {
		t.Errorf("the flags of a put are %q", names[1:])
	}
}

func TestCheckOptions(t *testing.T) {
	if err := clientop.OpGet.CheckOptions(clientop.OptionLatest | clientop.OptionQuorum); err != nil {
		t.Error(err)
	}
	for want, err := range map[string]error{
		"overwrite is only allowed for writes":         clientop.OpGet.CheckOptions(clientop.OptionLatest | clientop.OptionOverwrite),
		"Latest is only allowed for reads of values":   clientop.OpListKeys.CheckGoOptions(clientop.OptionLatest),
		"ttl and expires are only allowed for puts":    clientop.OpGuardedDelete.CheckOptions(clientop.OptionLifetime),
		"r, w and quorum do not apply to guarded keys": clientop.OpGuardedGet.CheckOptions(clientop.OptionQuorum),
		"Latest does not apply to guarded keys":        clientop.OpGuardedList.CheckGoOptions(clientop.OptionLatest),
	} {
		if err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%v; want %q", err, want)
		}
	}
}
