//! The process of a receiver.

use std::{
    io::{BufRead as _, BufReader},
    process::{Child, Command, Stdio},
};

use quorate_test_base::process;

/// A process that ends with the test.
pub struct Program(pub Child);

impl Drop for Program {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

impl Program {
    /// Starts the program and returns the first line of its output.
    pub fn start(mut command: Command) -> (Self, String) {
        let name = format!("{command:?}");
        command.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut program = Self(process::spawn(command));
        let out = program.0.stdout.take().unwrap();
        let mut line = String::new();
        BufReader::new(out).read_line(&mut line).unwrap();
        assert!(!line.is_empty(), "{name} ended before it listened");
        (program, line.trim().to_owned())
    }

    /// Asks the process to exit and waits for it.
    pub fn end(mut self) {
        let pid = self.0.id().to_string();
        let status = Command::new("kill").args(["-TERM", &pid]).status().unwrap();
        assert!(status.success());
        self.0.wait().unwrap();
    }
}
