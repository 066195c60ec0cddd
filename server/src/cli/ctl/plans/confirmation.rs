//! Lets the user confirm a step in the terminal that follows the plan. It never waits for input,
//! because the plan can also be confirmed on its page, or stop.

use std::sync::mpsc::{self, Receiver};

use serde_json::json;

use crate::cli::{ctl::client::Client, output};

#[derive(Default)]
pub struct Confirmation {
    typed: Option<Receiver<String>>,
    /// The number of the step that the last question was about.
    asked: Option<usize>,
}

impl Confirmation {
    /// Asks once for each step, and confirms the step if the user has answered since then.
    pub async fn offer(&mut self, client: &Client, id: &str, step: usize) {
        let typed = self.typed.get_or_insert_with(read_lines);
        let lines: Vec<String> = typed.try_iter().collect();
        // Lines from before the question are dropped: they were not meant for this step.
        if self.asked.replace(step) != Some(step) {
            output::print_error(format!(
                "quorate: carry out step {step} in another terminal; then you can type yes here to confirm it"
            ));
        } else if lines.iter().any(|it| it.trim().eq_ignore_ascii_case("yes")) {
            let body = json!({ "step": step });
            if let Err(failure) = client.post(&["plans", id, "confirm"], &body, None).await {
                failure.print();
                self.asked = None;
            }
        }
    }
}

/// On a thread of its own, because the runtime would wait for a pending read when the command ends.
fn read_lines() -> Receiver<String> {
    let (sender, receiver) = mpsc::channel();
    std::thread::spawn(move || {
        let mut lines = std::io::stdin().lines().map_while(Result::ok);
        let _ = lines.try_for_each(|line| sender.send(line));
    });
    receiver
}
