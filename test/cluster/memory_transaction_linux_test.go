//go:build long

package cluster

import (
	"errors"
	"fmt"
	"strconv"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

// largestValue is the size with which the values of all keys that a transaction can write reach their limit.
const largestValue = exec.MaxValuesBytes / clientop.MaxWrittenKeys

// TestLargestTransactionOnSmallNode checks that the memory of a node is enough for the most keys, writes and bytes that a transaction or
// script can have.
func TestLargestTransactionOnSmallNode(t *testing.T) {
	for name, run := range map[string]func(*redisConn, []byte) error{"MULTI": runLargestMulti, "script": runLargestScript} {
		t.Run(name, func(t *testing.T) {
			s := newSmallNode(t, 3)
			conn := connectRedis(t, s.process)
			if _, err := conn.do(patientRequest, "SELECT", "1"); err != nil {
				t.Fatal(err)
			}
			for i := range 2 { // the second run replaces the values of the first
				untilRarely(t, "the largest "+name, func() error { return run(conn, s.value[i:]) })
			}
			s.checkPeak()
		})
	}
}

// runLargestMulti writes as many keys as a transaction can, and reads missing keys up to its limit. The values are parts of random.
func runLargestMulti(conn *redisConn, random []byte) error {
	commands := [][]string{{"MULTI"}}
	for i := range clientop.MaxTransactionKeys {
		key := fmt.Sprint("k", i)
		if i < clientop.MaxWrittenKeys {
			commands = append(commands, []string{"SET", key, string(random[100*i:][:largestValue])})
		} else {
			commands = append(commands, []string{"EXISTS", key})
		}
	}
	commands = append(commands, []string{"EXEC"})
	sent := make(chan error, 1)
	go func() { sent <- conn.send(patientRequest, commands...) }() // the node stops reading while its replies are unread
	var (
		replies []string
		err     error
	)
	for range commands { // EXEC fails after any earlier error
		replies, err = conn.reply()
	}
	if err = errors.Join(err, <-sent); err != nil {
		return err
	}
	return unless(len(replies) == clientop.MaxTransactionKeys, "EXEC has %d replies", len(replies))
}

// runLargestScript is runLargestMulti with a script that declares no keys. It also reads the values that it replaces.
func runLargestScript(conn *redisConn, random []byte) error {
	const script = `
		for i = 1, tonumber(ARGV[1]) do
			redis.call('get', 'k' .. i)
			if i <= tonumber(ARGV[2]) then redis.call('set', 'k' .. i, ARGV[4]:sub(100 * i, 100 * i + ARGV[3] - 1)) end
		end`
	_, err := conn.do(patientRequest, "EVAL", script, "0",
		strconv.Itoa(clientop.MaxTransactionKeys), strconv.Itoa(clientop.MaxWrittenKeys), strconv.Itoa(largestValue), string(random))
	return err
}
