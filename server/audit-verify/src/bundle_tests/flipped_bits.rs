//! A bundle with one changed bit never verifies.

use super::*;

/// A random number generator with a fixed seed: the positions are the same in every run.
struct RandomPositions(u64);

impl RandomPositions {
    fn next(&mut self, below: usize) -> usize {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        usize::try_from(self.0 % u64::try_from(below).unwrap()).unwrap()
    }
}

/// Flips every `step`th bit of a small bundle.
fn assert_detects_flipped_bits(step: usize) {
    let bytes = bundle_with(&entries(3), |seq| seq != 2, &[], &[public(1)], &[key(1)]);
    let mut changed = bytes.clone();
    for bit in (0..bytes.len() * 8).step_by(step) {
        changed[bit / 8] ^= 1 << (bit % 8);
        assert!(!holds(&changed), "bit {bit}");
        changed[bit / 8] ^= 1 << (bit % 8);
    }
    assert!(holds(&changed));
}

#[test]
fn detects_flipped_bits_of_small_bundle() {
    assert_detects_flipped_bits(61);
}

#[test]
#[ignore = "soak"]
fn soak_detects_every_flipped_bit_of_small_bundle() {
    assert_detects_flipped_bits(1);
}

#[test]
fn detects_random_bit_flips_in_large_bundle() {
    assert_detects_random_bit_flips(300);
}

#[test]
#[ignore = "soak"]
fn soak_detects_random_bit_flips_in_large_bundle() {
    assert_detects_random_bit_flips(10_000);
}

fn assert_detects_random_bit_flips(tries: usize) {
    let own = [public(1), public(2)];
    // With every member: sealed parts and their keys, removed entries and their hashes.
    let mut whole = sealed_entries(1_000);
    whole[999] = removal(1_000, 256, &whole[..256]);
    let bytes = bundle_of(&whole, |_| true, 256, &[], &own, &[key(1), key(2)]);
    let mut changed = bytes.clone();
    let mut positions = RandomPositions(0x9e37_79b9_7f4a_7c15);
    for _ in 0..tries {
        let (at, bit) = (positions.next(bytes.len()), positions.next(8));
        changed[at] ^= 1 << bit;
        assert!(!holds(&changed), "byte {at}, bit {bit}");
        changed[at] ^= 1 << bit;
    }
    assert!(holds(&changed));
    assert_eq!(bundle::MEMBERS.len(), 8);
}
