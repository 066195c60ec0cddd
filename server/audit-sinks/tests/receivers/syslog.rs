//! rsyslog with TLS: its output verifies the log, reveals truncation, and is complete after a restart of the
//! receiver.

use std::{
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU16, Ordering},
    },
};

use quorate_audit_log::{
    copies::{AuditSink, CopyKind, SinkSettings},
    verify_log,
};
use quorate_audit_sinks::{Syslog, SyslogSettings, SyslogTransport, TlsCredentials};
use quorate_audit_verify::{
    external_copies::{Copied, CopyFile, ExternalCopies},
    note::verifier_keys,
    report::Report,
    verify::TrustedInputs,
};
use quorate_control::Control;
use quorate_model::Source;
use quorate_test_base::{process, tools, wait};
use tokio::net::{TcpListener, TcpStream};

use crate::{TIMEOUT_SECONDS, certificates::Authority, program::Program};

struct Rsyslog {
    home: PathBuf,
    folder: PathBuf,
    number: u16,
}

impl Rsyslog {
    /// Starts another receiver and returns it with its port.
    async fn start(&mut self) -> (Program, u16) {
        self.number += 1;
        let folder = self.folder.display();
        let port_file = self.folder.join(format!("port-{}", self.number));
        let settings = self.folder.join("rsyslog.conf");
        let text = format!(
            "global(workDirectory=\"{folder}\"\n\
               defaultNetstreamDriver=\"gtls\"\n\
               defaultNetstreamDriverCAFile=\"{folder}/authority.pem\"\n\
               defaultNetstreamDriverCertFile=\"{folder}/server.pem\"\n\
               defaultNetstreamDriverKeyFile=\"{folder}/server.key\")\n\
             module(load=\"imtcp\" streamDriver.name=\"gtls\" streamDriver.mode=\"1\"\n\
               streamDriver.authMode=\"anon\")\n\
             input(type=\"imtcp\" address=\"127.0.0.1\" port=\"0\"\n\
               listenPortFileName=\"{}\")\n\
             action(type=\"omfile\" file=\"{folder}/messages\" template=\"RSYSLOG_FileFormat\")\n",
            port_file.display()
        );
        std::fs::write(&settings, text).unwrap();
        let libraries = self.home.join("usr/lib/x86_64-linux-gnu");
        let mut command = process::command(self.home.join("usr/sbin/rsyslogd"));
        command
            .args(["-n", "-C", "-f"])
            .arg(&settings)
            .arg("-i")
            .arg(self.folder.join("pid"))
            .arg("-M")
            .arg(libraries.join("rsyslog"))
            .env("LD_LIBRARY_PATH", &libraries);
        let program = Program(process::spawn(command));
        let port = wait::for_some("rsyslog listens", TIMEOUT_SECONDS, async || {
            let text = std::fs::read_to_string(&port_file).ok()?;
            text.trim().parse().ok()
        })
        .await;
        (program, port)
    }
}

/// A fixed port that forwards to changing receivers.
async fn relay(behind: Arc<AtomicU16>) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    tokio::spawn(async move {
        while let Ok((mut incoming, _)) = listener.accept().await {
            let to = behind.load(Ordering::SeqCst);
            tokio::spawn(async move {
                if let Ok(mut outgoing) = TcpStream::connect(("127.0.0.1", to)).await {
                    let _ = tokio::io::copy_bidirectional(&mut incoming, &mut outgoing).await;
                }
            });
        }
    });
    port
}

fn syslog(name: &str, kind: CopyKind, port: u16, authority: &Authority) -> Syslog {
    let mut sink = SinkSettings::new(name);
    sink.kind = kind;
    sink.acknowledges = false;
    let settings = SyslogSettings {
        sink,
        transport: SyslogTransport::Tls,
        host: "127.0.0.1".to_owned(),
        port,
        tls: TlsCredentials {
            authorities: Some(authority.pem()),
            identity: None,
        },
    };
    Syslog::new(settings).unwrap()
}

fn copies(folder: &Path) -> ExternalCopies<'static> {
    let files = CopyFile::at(&folder.join("messages")).into_iter().collect();
    ExternalCopies::of_files(files, |path| std::fs::File::open(path))
}

/// Writes entries and waits until rsyslog has all of them and a checkpoint that covers them.
async fn write_and_wait(control: &Control, folder: &Path, more: u32) {
    for number in 0..more {
        let text = format!("entry {number}: \"quoted]\" \\ und größer \u{1f600}");
        let entry = control
            .audit_log
            .append_benchmark_entry(&text, Source::default());
        entry.await.unwrap();
    }
    let actor = control.access.command_line_operator();
    let size = control.audit_log.size(&actor).await.unwrap();
    wait::for_some("rsyslog has everything", TIMEOUT_SECONDS, async || {
        let (mut newest, mut entries) = (0, std::collections::HashSet::new());
        for copied in copies(folder) {
            match copied.ok()? {
                Copied::Checkpoint(signed) => newest = newest.max(signed.checkpoint.size),
                Copied::Entry { seq, .. } => _ = entries.insert(seq),
                Copied::Truncated => {}
            }
        }
        (newest >= size && u64::try_from(entries.len()).unwrap() >= size).then_some(())
    })
    .await;
}

async fn verified(control: &Control, directory: &Path, folder: &Path) -> Report {
    let actor = control.access.command_line_operator();
    let keys = control
        .audit_administration
        .signing_keys(&actor)
        .await
        .unwrap()
        .join("\n");
    let trusted = TrustedInputs {
        keys: &verifier_keys(&keys).unwrap(),
        outside: copies(folder),
    };
    verify_log(directory, trusted).await.unwrap()
}

#[tokio::test]
async fn rsyslog_copy_verifies_log_and_reveals_truncation() {
    let home = tools::path("rsyslog");
    let folder = tempfile::tempdir().unwrap();
    let dir = folder.path();
    let authority = Authority::new();
    authority.server(dir);
    std::fs::write(dir.join("authority.pem"), authority.pem()).unwrap();
    let mut rsyslog = Rsyslog {
        home,
        folder: dir.to_owned(),
        number: 0,
    };
    let (receiver, port) = rsyslog.start().await;
    let behind = Arc::new(AtomicU16::new(port));
    let port = relay(Arc::clone(&behind)).await;
    let receivers = || -> Vec<Arc<dyn AuditSink>> {
        vec![
            Arc::new(syslog(
                "checkpoints",
                CopyKind::Checkpoints,
                port,
                &authority,
            )),
            Arc::new(syslog("entries", CopyKind::Entries, port, &authority)),
        ]
    };
    let stranger = syslog("stranger", CopyKind::Checkpoints, port, &Authority::new());
    let error = stranger.diagnose().await.unwrap_err();
    assert!(error.contains("certificate"), "{error}");

    let data = tempfile::tempdir().unwrap();
    let control = Control::offline(data.path().to_owned()).await.unwrap();
    control.audit_log.start_copies(receivers()).await.unwrap();
    // Longer than the 8 kB at which rsyslog cuts a message by default.
    let long = "\u{1f600}".repeat(2_000);
    let entry = control
        .audit_log
        .append_benchmark_entry(&long, Source::default());
    entry.await.unwrap();
    write_and_wait(&control, dir, 20).await;
    control.stop().await;
    // A backup of the current state.
    let former = tempfile::tempdir().unwrap();
    for file in std::fs::read_dir(data.path()).unwrap() {
        let file = file.unwrap();
        if file.file_type().unwrap().is_file() {
            std::fs::copy(file.path(), former.path().join(file.file_name())).unwrap();
        }
    }

    let control = Control::offline(data.path().to_owned()).await.unwrap();
    control.audit_log.start_copies(receivers()).await.unwrap();
    write_and_wait(&control, dir, 3).await;
    receiver.end();
    let actor = control.access.command_line_operator();
    wait::for_some("both copies fail", TIMEOUT_SECONDS, async || {
        let entry = control
            .audit_log
            .append_benchmark_entry("nobody listens", Source::default());
        entry.await.unwrap();
        let status = control.audit_log.status(&actor).await.unwrap();
        let fails = status.copies.iter().all(|copy| copy.error.is_some());
        fails.then_some(())
    })
    .await;
    let (_receiver, port) = rsyslog.start().await;
    behind.store(port, Ordering::SeqCst);
    write_and_wait(&control, dir, 3).await;
    let status = control.audit_log.status(&actor).await.unwrap();
    assert!(status.copies.iter().all(|copy| copy.handed_over));

    let report = verified(&control, data.path(), dir).await;
    assert!(report.holds(), "{report}");
    assert_eq!(report.truncated_copies, 0);
    assert!(
        report.to_string().contains("external checkpoints match"),
        "{report}"
    );
    let cut = verified(&control, former.path(), dir).await;
    let faults = cut.faults().join("\n");
    assert!(faults.contains("the external copy reaches entry"), "{cut}");
    assert!(faults.contains("the external copies reach entry"), "{cut}");
    control.stop().await;
}
