// Threads that share work in many correct ways. It prints the same sums under any schedule.
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{mpsc, Arc, Barrier, Mutex, RwLock};

fn main() {
    let shared = Arc::new((Mutex::new(0), RwLock::new(Vec::new()), AtomicU64::new(0), Barrier::new(4)));
    let (sender, receiver) = mpsc::sync_channel(2);
    for _ in 0..4 {
        let (shared, sender) = (shared.clone(), sender.clone());
        std::thread::spawn(move || {
            for round in 0..50 {
                *shared.0.lock().unwrap() += 1;
                shared.1.write().unwrap().push(round);
                shared.2.fetch_add(2, Ordering::SeqCst);
                shared.3.wait();
                assert!(shared.1.read().unwrap().len() >= 4 * (round + 1));
                sender.send(round as f64 / 2.0).unwrap();
            }
        });
    }
    drop(sender);
    let sum: f64 = receiver.iter().sum();
    println!("{} {} {:?} {}", shared.0.lock().unwrap(), shared.1.read().unwrap().len(), shared.2, sum);
}
