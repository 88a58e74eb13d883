// Answers echo, and sends each other node a heartbeat every 100 ms, with all that differs between ordinary runs.
use std::collections::hash_map::{HashMap, RandomState};
use std::hash::{BuildHasher, Hasher};
use std::io::BufRead;
use std::sync::{mpsc, Arc, Mutex};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

type Heard = Arc<Mutex<HashMap<String, u64>>>;

/// The text of a field of a message, up to one of these characters. The bench writes no spaces.
fn field<'a>(line: &'a str, name: &str, ends: &[char]) -> &'a str {
    line.split(&format!("\"{name}\":")).nth(1).unwrap().split(ends).next().unwrap()
}

fn send(src: &str, dest: &str, body: &str) {
    println!("{{\"src\":{src},\"dest\":{dest},\"body\":{{{body}}}}}");
}

fn beat(own: String, all: String, heard: Heard) {
    loop {
        std::thread::sleep(Duration::from_millis(100));
        let order: String = heard.lock().unwrap().keys().map(|name| name.trim_matches('"')).collect();
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_nanos();
        let random = RandomState::new().build_hasher().finish();
        let note = format!("{now} {random} {} {order} {:p}", std::process::id(), order.as_ptr());
        for other in all.split(',').filter(|other| *other != own) {
            send(&own, other, &format!("\"type\":\"beat\",\"note\":\"{note}\""));
        }
    }
}

fn handle(line: &str, heard: &Heard) {
    let value = |name| field(line, name, &[',', '}']);
    let reply = |body: &str| send(value("dest"), value("src"), &format!("{body},\"in_reply_to\":{}", value("msg_id")));
    match value("type") {
        "\"init\"" => {
            let (own, all) = (value("dest").to_string(), field(line, "node_ids", &[']'])[1..].to_string());
            let heard = heard.clone();
            std::thread::spawn(move || beat(own, all, heard));
            reply("\"type\":\"init_ok\"");
        }
        "\"echo\"" => reply(&format!("\"type\":\"echo_ok\",\"echo\":{}", value("echo"))),
        _ => *heard.lock().unwrap().entry(value("src").to_string()).or_default() += 1,
    }
}

fn main() {
    let (lines, queue) = mpsc::channel::<String>();
    let heard = Heard::default();
    std::thread::spawn(move || queue.iter().for_each(|line| handle(&line, &heard)));
    for line in std::io::stdin().lock().lines() {
        lines.send(line.unwrap()).unwrap();
    }
}
