//go:build upgrade

package cluster

import (
	"fmt"
	"slices"
	"testing"
)

// TestUpgradeWithPipelines sends pipelines for guarded keys to each node while the cluster has both releases. The keys of a
// pipeline may have proposers of either release.
func TestUpgradeWithPipelines(t *testing.T) {
	t.Parallel()
	both := build(t, latestProgram, quickPresentProgram)
	u := newUpgrade(t, replicas, both[0])
	tries := 0
	for upgraded := range len(u.all) - 1 {
		u.restart(upgraded, both[1])
		for i, p := range u.all {
			reader := u.all[(i+1)%len(u.all)]
			u.until("a pipeline through "+p.ID, func() error {
				tries++ // an increment that has failed may have taken effect, so each try has keys of its own
				return checkPipeline(t, p, reader, fmt.Sprint("try", tries, "-"))
			})
		}
	}
}

// checkPipeline sets, increments and reads new keys in one pipeline, and reads them again through another node. A wrong reply fails the
// test, and an error is returned.
func checkPipeline(t *testing.T, writer, reader *process, prefix string) error {
	t.Helper()
	const keys = 64
	var sets, increments, gets [][]string
	var numbers []string
	for i := range keys {
		key := fmt.Sprint(prefix, i)
		sets = append(sets, []string{"SET", key, fmt.Sprint(i)})
		increments = append(increments, []string{"INCR", key})
		gets = append(gets, []string{"GET", key})
		numbers = append(numbers, fmt.Sprint(i+1))
	}
	written, err := pipelineInDatabase1(t, writer, slices.Concat(sets, increments, gets))
	if err != nil {
		return err
	}
	read, err := pipelineInDatabase1(t, reader, gets)
	if err != nil {
		return err
	}
	if want := slices.Concat(slices.Repeat([]string{"OK"}, keys), numbers, numbers); !slices.Equal(written, want) || !slices.Equal(read, numbers) {
		t.Errorf("the pipeline through %s has the replies %v, and %s reads %v", writer.ID, written, reader.ID, read)
	}
	return nil
}

// pipelineInDatabase1 sends commands at once, and returns their replies.
func pipelineInDatabase1(t *testing.T, p *process, commands [][]string) (replies []string, err error) {
	t.Helper()
	c := connectRedis(t, p)
	defer func() { _ = c.Close() }()
	if _, err := c.do(patientRequest, "SELECT", "1"); err != nil {
		return nil, err
	}
	if err := c.send(patience, commands...); err != nil {
		return nil, err
	}
	for range commands {
		reply, err := c.reply()
		if err != nil {
			return nil, err
		}
		replies = append(replies, reply...)
	}
	return replies, nil
}
