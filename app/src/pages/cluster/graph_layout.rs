//! Positions of cards and links in the graph. Pure geometry in CSS pixels: the style sheet gives
//! cards the same size, so that the links drawn underneath meet the cards.

use crate::components::decimal::decimal;

/// The size of a card, the distance between the centres of two neighbours, and the gap between
/// rows. Must match `topology.css`.
const CARD_WIDTH: f64 = 176.0;
const CARD_HEIGHT: f64 = 48.0;
const PITCH: f64 = 192.0;
const ROW_GAP: f64 = 24.0;
/// Maximum cards per row; more wrap into further rows.
const PER_ROW: usize = 4;

/// The rows below the leader's card: voters first, then learners. Each is its number of cards.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GraphLayout {
    pub rows: Vec<usize>,
}

impl GraphLayout {
    /// `voters` and `learners`: without the leader.
    #[must_use]
    pub fn of(voters: usize, learners: usize) -> Self {
        // Learners share the voters' row if they fit, which keeps the table on the first screen.
        let rows = match voters + learners {
            all @ ..=PER_ROW => rows(all).collect(),
            _ => rows(voters).chain(rows(learners)).collect(),
        };
        Self { rows }
    }

    #[must_use]
    pub fn width(&self) -> f64 {
        let widest = self.rows.iter().copied().max().unwrap_or(1);
        number(widest.saturating_sub(1)) * PITCH + CARD_WIDTH
    }

    #[must_use]
    pub fn height(&self) -> f64 {
        number(self.rows.len()) * (CARD_HEIGHT + ROW_GAP) + CARD_HEIGHT
    }

    /// A path from the leader's card to each other card, in order.
    #[must_use]
    pub fn links(&self) -> Vec<String> {
        let rows = self.rows.iter().enumerate();
        rows.flat_map(|(row, cards)| (0..*cards).map(move |column| self.link(row, column, *cards)))
            .collect()
    }

    /// Through the gaps of the rows in between, as near to the middle as possible.
    fn link(&self, row: usize, column: usize, cards: usize) -> String {
        let middle = self.width() / 2.0;
        let end = middle + (number(column) - (number(cards) - 1.0) / 2.0) * PITCH;
        let mut x = middle;
        let mut y = CARD_HEIGHT;
        let mut path = format!("M{} {}", decimal(x), decimal(y));
        for between in self.rows.iter().take(row) {
            // A card is in the middle of a row with an odd number of them.
            let aside = if between % 2 == 0 { 0.0 } else { PITCH / 2.0 };
            let gap = if end < middle {
                middle - aside
            } else {
                middle + aside
            };
            path.push_str(&curve(x, y, gap, y + ROW_GAP));
            x = gap;
            y += ROW_GAP + CARD_HEIGHT;
            path.push('V');
            path.push_str(&decimal(y));
        }
        path.push_str(&curve(x, y, end, y + ROW_GAP));
        path
    }
}

fn curve(x: f64, y: f64, to_x: f64, to_y: f64) -> String {
    let half = decimal(f64::midpoint(y, to_y));
    let x = decimal(x);
    let to_x = decimal(to_x);
    let to_y = decimal(to_y);
    format!("C{x} {half} {to_x} {half} {to_x} {to_y}")
}

/// As few rows as needed, as even as possible, the fuller ones first.
fn rows(count: usize) -> impl Iterator<Item = usize> {
    let rows = count.div_ceil(PER_ROW);
    (0..rows).map(move |row| count / rows + usize::from(row < count % rows))
}

fn number(value: usize) -> f64 {
    u32::try_from(value).map_or(0.0, f64::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn up_to_four_cards_fit_one_row() {
        let rows = |voters, learners| GraphLayout::of(voters, learners).rows;
        assert_eq!(rows(0, 0), Vec::<usize>::new());
        assert_eq!(rows(2, 2), [4]);
        assert_eq!(rows(4, 2), [4, 2]);
        assert_eq!(rows(5, 0), [3, 2]);
        assert_eq!(rows(9, 1), [3, 3, 3, 1]);
    }

    #[test]
    fn link_ends_at_edge_of_card() {
        let links = GraphLayout::of(2, 0).links();
        // Two cards: 368 wide, with their centres at 88 and 280.
        assert_eq!(links[0], "M184 48C184 60 88 60 88 72");
        assert_eq!(links[1], "M184 48C184 60 280 60 280 72");
    }

    #[test]
    fn link_to_far_row_passes_through_gap() {
        let through = |voters| {
            GraphLayout {
                rows: vec![voters, 1],
            }
            .links()
            .pop()
        };
        assert_eq!(
            through(2).as_deref(),
            Some("M184 48C184 60 184 60 184 72V120C184 132 184 132 184 144")
        );
        // Three cards: one of them is in the middle.
        assert_eq!(
            through(3).as_deref(),
            Some("M280 48C280 60 376 60 376 72V120C376 132 280 132 280 144")
        );
    }

    #[test]
    fn every_member_has_a_link() {
        for voters in 0..30 {
            let links = GraphLayout::of(voters, 3).links();
            assert_eq!(links.len(), voters + 3);
            assert!(links.iter().all(|link| link.starts_with('M')));
        }
    }
}
