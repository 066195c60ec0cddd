//! The widths of a table's columns.

use super::{Cell, Column, Layout, line_breaks::longest_word, table::CELL_SPACE};
use crate::sheet::MEASURE;

/// The largest width that a column gets for one long word.
const MAX_WORD: f32 = MEASURE * 0.3;

impl Layout {
    /// The width of each column. A column that is too narrow for one of its names becomes wider, and those
    /// with room to spare become narrower, so that names are not broken.
    pub(super) fn column_widths(&mut self, columns: &[Column<'_>], rows: &[Vec<Cell>]) -> Vec<f32> {
        let planned: Vec<f32> = columns.iter().map(|(_, part)| MEASURE * part).collect();
        // Measuring is not displaying.
        let uncovered = self.faces.uncovered;
        let mut needed = vec![0.0_f32; columns.len()];
        for row in rows {
            for (needed, cell) in needed.iter_mut().zip(row) {
                for run in cell {
                    let glyphs = self.faces.glyphs(&run.text, run.style);
                    let word = longest_word(&glyphs) * run.size / 1000.0 + CELL_SPACE;
                    *needed = needed.max(word.min(MAX_WORD));
                }
            }
        }
        self.faces.uncovered = uncovered;
        fitted(&planned, &needed)
    }
}

/// The planned widths, with room moved from the columns that have some to those that need it.
fn fitted(planned: &[f32], needed: &[f32]) -> Vec<f32> {
    let both = || planned.iter().zip(needed);
    let missing: f32 = both().map(|(has, needs)| (needs - has).max(0.0)).sum();
    let spare: f32 = both().map(|(has, needs)| (has - needs).max(0.0)).sum();
    let moved = missing.min(spare);
    if moved <= 0.0 {
        return planned.to_vec();
    }
    let width = |(has, needs): (&f32, &f32)| {
        if needs > has {
            has + (needs - has) * moved / missing
        } else {
            has - (has - needs) * moved / spare
        }
    };
    both().map(width).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_with_room_give_it_to_those_with_long_names() {
        assert_eq!(fitted(&[50.0, 100.0], &[40.0, 60.0]), [50.0, 100.0]);
        assert_eq!(fitted(&[50.0, 100.0], &[70.0, 60.0]), [70.0, 80.0]);
        // There is not enough for all: the total stays the same.
        let narrow = fitted(&[50.0, 100.0], &[120.0, 90.0]);
        assert_eq!(narrow, [60.0, 90.0]);
    }
}
