//! Reports of hostile texts and of very long logs.

use quorate_audit_verify::personal::People;
use quorate_model::audit::Filter;
use serde_json::json;

use super::{File, entry, gathered, made_in, promoted, promotion, refusal, seen_state, text_of};
use crate::{
    Language, ReportCollector,
    job::JobState,
    report_data::{MAX_JOBS, MAX_OTHERS},
};

#[test]
fn arbitrary_user_text_is_rendered_safely() {
    let long = "x".repeat(10_000);
    let steering = "\u{202e}gnp.exe\u{2066}\u{200b}\u{feff}\u{0}\u{1b}[31m\r\n\t\u{7f}";
    let garbage = [
        long.as_str(),
        steering,
        "👩‍💻 e\u{301} שלום مرحبا ไทย हिन्दी 日本語 한국어 \u{10ffff}",
        "=cmd|' /C calc'!A0 (unbalanced \\ ) >> endobj endstream",
        "",
        " ",
        "\\u{202e}",
    ];
    let entries: Vec<(Vec<u8>, bool)> = garbage
        .iter()
        .zip(1..)
        .flat_map(|(text, seq)| {
            let change = entry(
                seq * 10,
                json!({
                    "kind": "intent", "action": text, "cluster": text, "member": text, "reason": text,
                    "ticket": text, "text": text, "seen": seen_state(&[(text, text)], text, 0),
                    "actor": {"issuer": text, "subject": text, "name": text, "means": "token"},
                }),
            );
            let ended = entry(
                seq * 10 + 1,
                json!({"kind": "outcome", "action": text, "intent_seq": seq * 10, "outcome": "unknown",
                    "text": text, "cluster": text, "seen": seen_state(&[("other", text)], "", 3)}),
            );
            [(change, true), (ended, true), (refusal(seq * 10 + 2, text), true)]
        })
        .collect();
    let filter = Filter {
        cluster: Some(garbage.concat()),
        actor: Some("it's \u{202e} 😀".to_owned()),
        ..Filter::default()
    };
    for language in Language::ALL {
        let bytes = made_in(language, &gathered(&entries), &filter);
        let text = File::read(&bytes).text();
        assert!(!text.contains('\u{202e}') && !text.contains('\u{1b}'));
        assert!(text.contains("\\u{202e}gnp.exe"), "{text}");
        assert!(text.contains("\\u{1f469}"));
        assert!(text.contains("日本"));
        let expected = match language {
            Language::English => "are shown by their code points",
            Language::Chinese => "码位显示",
        };
        assert!(
            text_of(&bytes)
                .replace(' ', "")
                .contains(&expected.replace(' ', ""))
        );
    }
}

#[test]
fn long_logs_are_capped_with_a_notice() {
    let mut data = ReportCollector::new(People::default(), &Filter::default());
    let most = u64::try_from(MAX_JOBS).unwrap();
    for change in 0..most + 20 {
        let seq = change * 2 + 1;
        data.entry(&promotion(seq), true).unwrap();
        data.entry(&promoted(seq + 1, seq), true).unwrap();
    }
    for seq in 0..MAX_OTHERS + 3 {
        let seq = 2 * (most + 20) + 1 + u64::try_from(seq).unwrap();
        data.entry(&refusal(seq, "no"), true).unwrap();
    }
    let mut data = data.finish();
    assert_eq!(data.jobs.rows.len(), MAX_JOBS);
    assert_eq!(data.jobs.total, most + 20);
    assert_eq!(data.in_jobs, 2 * (most + 20));
    assert_eq!(data.jobs.rows.last().unwrap().seq, 2 * most - 1);
    assert!(
        data.jobs
            .rows
            .iter()
            .all(|job| job.state == JobState::Succeeded)
    );
    assert_eq!(data.refusals.rows.len(), MAX_OTHERS);
    // Only three changes are laid out here; the test is about the notice for the others.
    data.jobs.rows.truncate(3);
    data.refusals.rows.truncate(3);
    let text = text_of(&made_in(Language::English, &data, &Filter::default()));
    assert!(text.contains("Jobs: the table shows the first 3 of 2,020. The bundle contains all."));
    assert!(text.contains(
        "Refused requests: the table shows the first 3 of 503. The bundle contains all."
    ));
}
