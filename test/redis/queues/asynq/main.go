// Command asynq runs jobs with the library of that name. queues_test.go describes its arguments and its jobs.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/hibiken/asynq"
)

func main() {
	server, err := asynq.ParseRedisURI(os.Args[2])
	switch {
	case err != nil:
	case os.Args[1] == "work":
		err = work(server)
	default:
		err = add(server)
	}
	if err != nil {
		log.Fatal(err)
	}
}

func work(server asynq.RedisConnOpt) error {
	folder, err := os.OpenRoot(os.Getenv("JOBS_FOLDER"))
	if err != nil {
		return err
	}
	runs, err := folder.OpenFile("runs", os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	perform := func(_ context.Context, task *asynq.Task) error {
		name := string(task.Payload())
		if name == "retry" && folder.Mkdir(name, 0o700) == nil {
			return errors.New("this job fails once")
		}
		if name == "killed" && folder.Mkdir(name, 0o700) == nil {
			os.Exit(1)
		}
		_, err := fmt.Fprintln(runs, name)
		return err
	}
	config := asynq.Config{
		Concurrency: 2, DelayedTaskCheckInterval: time.Second,
		RetryDelayFunc: func(int, error, *asynq.Task) time.Duration { return time.Second },
	}
	return asynq.NewServer(server, config).Run(asynq.HandlerFunc(perform))
}

func add(server asynq.RedisConnOpt) error {
	client, inspector := asynq.NewClient(server), asynq.NewInspector(server)
	names := bufio.NewScanner(os.Stdin)
	for names.Scan() {
		var delay time.Duration
		if names.Text() == "delay" {
			delay = time.Second
		}
		task, err := client.Enqueue(asynq.NewTask("job", []byte(names.Text())), asynq.ProcessIn(delay))
		if err != nil {
			return err
		}
		if _, err := inspector.GetQueueInfo(task.Queue); err != nil { // its script calls MEMORY USAGE
			return err
		}
		fmt.Println("added", names.Text())
	}
	return names.Err()
}
