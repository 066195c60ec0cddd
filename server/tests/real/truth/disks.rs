//! Disks that fail: each member's data is on a small file system in memory that can be full, and the writes
//! of a process can be delayed.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};

use quorate_test_base::wait;
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

use super::options::Faults;

const SIZE: &str = "size=1g";
/// How much longer each call takes on a slow disk.
const DELAY: &str = "delay_enter=300000";

pub struct Disks {
    mounted: Vec<PathBuf>,
    delaying: Option<Child>,
    dir: TempDir,
}

impl Disks {
    /// Creates one folder for each name. In a round with failing disks, each is a file system of its own.
    pub fn new(names: &[&str], faults: Faults) -> Self {
        let mut disks = Self {
            mounted: Vec::new(),
            delaying: None,
            dir: tempfile::tempdir().unwrap(),
        };
        for name in names {
            fs::create_dir(disks.path().join(name)).unwrap();
        }
        if faults == Faults::Disks {
            let can_delay = succeeds(Command::new("strace").args(["-o", "/dev/null", "true"]));
            assert!(
                can_delay,
                "Slow disks need `strace` and the right to trace."
            );
            for name in names {
                disks.mount(name);
            }
        }
        disks
    }

    fn mount(&mut self, name: &str) {
        let path = self.path().join(name);
        let options = ["-t", "tmpfs", "-o", SIZE, "tmpfs"];
        let is_mounted = succeeds(Command::new("mount").args(options).arg(&path));
        assert!(is_mounted, "Full disks need the right to mount.");
        self.mounted.push(path);
    }

    /// Contains a folder for each name.
    pub fn path(&self) -> &Path {
        self.dir.path()
    }

    /// Leaves no free space, by reducing the size to what is used.
    pub fn fill(&self, name: &str) {
        let path = self.dir.path().join(name);
        let what = format!("{name} is full");
        wait::blocking_until(&what, wait::seconds(5).every_ms(0), || {
            let status = rustix::fs::statvfs(&path).unwrap();
            let used = (status.f_blocks - status.f_bfree) * status.f_frsize;
            // Size 0 would mean no limit. Fails if the member has written in between.
            resize(&path, &format!("size={}", used.max(4_096)))
        });
    }

    pub fn free(&self, name: &str) {
        assert!(resize(&self.dir.path().join(name), SIZE));
    }

    /// Delays these system calls of a process until [`Self::speed_up`]. Returns when it has begun.
    pub fn slow_down(&mut self, process: u32, calls: &str) {
        let tracer = Command::new("strace")
            .args(["-f", "-o", "/dev/null", "-p", &process.to_string()])
            .args(["-e", &format!("trace={calls}")])
            .args(["-e", &format!("inject={calls}:{DELAY}")])
            .stderr(Stdio::null())
            .spawn();
        self.delaying = Some(tracer.unwrap());
        let is_traced = || {
            let status = fs::read_to_string(format!("/proc/{process}/status"));
            status.is_ok_and(|text| !text.contains("TracerPid:\t0\n"))
        };
        wait::blocking_until("it is traced", wait::seconds(5).every_ms(10), is_traced);
    }

    pub fn speed_up(&mut self) {
        if let Some(mut tracer) = self.delaying.take() {
            // Lets go of the process, which continues.
            let _ = kill_process(Pid::from_child(&tracer), Signal::TERM);
            let _ = tracer.wait();
        }
    }
}

impl Drop for Disks {
    fn drop(&mut self) {
        self.speed_up();
        for path in &self.mounted {
            succeeds(Command::new("umount").arg("-l").arg(path));
        }
    }
}

fn resize(path: &Path, size: &str) -> bool {
    let options = format!("remount,{size}");
    succeeds(Command::new("mount").args(["-o", &options]).arg(path))
}

fn succeeds(command: &mut Command) -> bool {
    let output = command.stdin(Stdio::null()).output();
    output.is_ok_and(|output| output.status.success())
}
