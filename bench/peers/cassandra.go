package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/gocql/gocql"
)

// cassandra is a cluster of three Cassandra nodes with reads and writes at QUORUM. The
// environment variable CASSANDRA names a folder with the jars of cassandra-all in lib, and a
// logback.xml.
type cassandra struct {
	processes
	session *gocql.Session
}

const cassandraConfig = `cluster_name: bench
partitioner: org.apache.cassandra.dht.Murmur3Partitioner
num_tokens: 16
listen_address: %[1]s
rpc_address: %[1]s
storage_port: 7000
native_transport_port: 9042
start_native_transport: true
endpoint_snitch: SimpleSnitch
seed_provider:
    - class_name: org.apache.cassandra.locator.SimpleSeedProvider
      parameters:
          - seeds: "127.0.0.1:7000"
data_file_directories: [%[2]s/data]
commitlog_directory: %[2]s/commitlog
hints_directory: %[2]s/hints
saved_caches_directory: %[2]s/saved
cdc_raw_directory: %[2]s/cdc
commitlog_sync: batch
auto_bootstrap: false
disk_failure_policy: stop
commit_failure_policy: stop
`

// Packages of Java 17 that Cassandra uses outside the public API.
const (
	javaExports = `java.base/jdk.internal.misc java.base/jdk.internal.ref java.base/sun.nio.ch
		java.management.rmi/com.sun.jmx.remote.internal.rmi java.rmi/sun.rmi.registry java.rmi/sun.rmi.server
		java.sql/java.sql java.base/java.lang.ref java.base/jdk.internal.util
		jdk.unsupported/sun.misc jdk.compiler/com.sun.tools.javac.file`
	javaOpens = `java.base/java.lang.module java.base/jdk.internal.loader java.base/jdk.internal.ref
		java.base/jdk.internal.reflect java.base/jdk.internal.math java.base/jdk.internal.module
		java.base/jdk.internal.util.jar java.base/sun.nio.ch java.base/java.io java.base/java.nio
		java.base/java.util.concurrent java.base/java.util java.base/java.util.concurrent.atomic
		java.base/java.lang java.base/java.math java.base/java.lang.reflect
		jdk.management/com.sun.management.internal`
)

func (c *cassandra) installed() error {
	if os.Getenv("CASSANDRA") == "" {
		return errors.New("CASSANDRA is not set; it must name the folder with the jars of Cassandra")
	}
	return findProgram("java", "openjdk-17-jre-headless")
}

func (c *cassandra) start(dir string, _ int) error {
	home := os.Getenv("CASSANDRA")
	err := eachServer(dir, func(i int, own string) error {
		host := "127.0.0." + strconv.Itoa(i+1) // the nodes use the same ports
		file := filepath.Join(own, "cassandra.yaml")
		if err := os.WriteFile(file, fmt.Appendf(nil, cassandraConfig, host, own), 0o644); err != nil {
			return err
		}
		if err := c.run(dir, "java", javaArgs(home, own, file, i)...); err != nil {
			return err
		}
		return retry(90*time.Second, func(context.Context) error { return c.connect(host) })
	})
	if err != nil {
		return err
	}
	for _, q := range []string{
		"CREATE KEYSPACE b WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
		"CREATE TABLE b.kv (k text PRIMARY KEY, v blob)",
	} {
		if err := c.session.Query(q).Exec(); err != nil {
			return err
		}
	}
	return nil
}

func javaArgs(home, own, config string, i int) []string {
	args := []string{
		"-Xms1g", "-Xmx1g", "-XX:+UseG1GC", "-XX:+ParallelRefProcEnabled", "-XX:MaxTenuringThreshold=1",
		"-Djdk.attach.allowAttachSelf=true", "-Dio.netty.tryReflectionSetAccessible=true",
		"-Dcassandra.config=file://" + config, "-Dcassandra.storagedir=" + own, "-Dcassandra-foreground=yes",
		"-Dcassandra.jmx.local.port=" + strconv.Itoa(7199+i), "-Dcassandra.ring_delay_ms=2000",
		"-Dlogback.configurationFile=" + filepath.Join(home, "logback.xml"), "-cp", filepath.Join(home, "lib", "*"),
	}
	for p := range strings.FieldsSeq(javaExports) {
		args = append(args, "--add-exports", p+"=ALL-UNNAMED")
	}
	for p := range strings.FieldsSeq(javaOpens) {
		args = append(args, "--add-opens", p+"=ALL-UNNAMED")
	}
	return append(args, "org.apache.cassandra.service.CassandraDaemon")
}

func (c *cassandra) connect(host string) error {
	if c.session != nil {
		c.session.Close()
		c.session = nil
	}
	cluster := gocql.NewCluster(host)
	cluster.Consistency, cluster.Timeout, cluster.ConnectTimeout = gocql.Quorum, 10*time.Second, 5*time.Second
	cluster.PoolConfig.HostSelectionPolicy = gocql.TokenAwareHostPolicy(gocql.RoundRobinHostPolicy())
	session, err := cluster.CreateSession()
	if err == nil {
		c.session, c.clients = session, []func(){session.Close}
	}
	return err
}

func (c *cassandra) caller(int) caller { return c }

func (c *cassandra) do(ctx context.Context, op, key string, value []byte) (int, error) {
	if op == "get" {
		var b []byte
		err := c.session.Query("SELECT v FROM b.kv WHERE k = ?", key).WithContext(ctx).Scan(&b)
		return len(b), err
	}
	return 0, c.session.Query("INSERT INTO b.kv (k, v) VALUES (?, ?)", key, value).WithContext(ctx).Exec()
}
