//! Counts through Sentinel with default options until it is killed. See defaults_clients_test.go.
use redis::RedisResult;
use redis::sentinel::{SentinelClient, SentinelServerType};
use std::{env, thread, time::Duration};

fn main() -> RedisResult<()> {
    let nodes = env::args().skip(1).map(|addr| format!("redis://{addr}"));
    let mut client = SentinelClient::build(
        nodes.collect(),
        String::from("mymaster"),
        None,
        SentinelServerType::Master,
    )?;
    loop {
        if let Err(error) = count(&mut client) {
            println!("redis-rs ! {error}");
        }
        thread::sleep(Duration::from_millis(50));
    }
}

/// Counts over one connection until a command fails. redis-rs leaves reconnecting to its caller.
fn count(client: &mut SentinelClient) -> RedisResult<()> {
    let mut connection = client.get_connection()?;
    loop {
        let value: i64 = redis::cmd("INCR").arg("redis-rs").query(&mut connection)?;
        println!("redis-rs = {value}");
        thread::sleep(Duration::from_millis(50));
    }
}
