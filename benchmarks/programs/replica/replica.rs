// A key-value server that never replicates, with a thread per connection: replica ADDRESS
use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};

#[derive(Default)]
struct Store {
    values: BTreeMap<String, String>,
}

impl Store {
    fn set(&mut self, key: &str, value: &str) -> String {
        self.values.insert(key.to_string(), value.to_string()); // write
        "ok\n".to_string()
    }

    fn get(&self, key: &str) -> String {
        match self.values.get(key) {
            Some(value) => format!("{}\n", value), // hit
            None => "none\n".to_string(),          // miss
        }
    }
}

fn serve(mut connection: &TcpStream, store: &Mutex<Store>) {
    for line in BufReader::new(connection).lines().map_while(Result::ok) {
        let words: Vec<&str> = line.split(' ').collect();
        let response = if words[0] == "set" {
            store.lock().unwrap().set(words[1], words[2])
        } else {
            store.lock().unwrap().get(words[1])
        };
        connection.write_all(response.as_bytes()).ok();
    }
}

fn main() {
    let address = std::env::args().nth(1).unwrap();
    let store = Arc::new(Mutex::new(Store::default()));
    for connection in TcpListener::bind((address, 7000)).unwrap().incoming() {
        let store = store.clone();
        std::thread::spawn(move || serve(&connection.unwrap(), &store));
    }
}
