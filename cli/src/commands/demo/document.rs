//! `tintype demo document`: several people edit one document at once, each through another node.
//!
//! Everybody reads a paragraph, adds a word, and writes the paragraph back. The write names the version that was read. If somebody else has
//! written since, it fails, and the person reads again. So no word is lost. With `--overwrite` the writes name no version. Then the
//! words of others vanish, and only older pictures still have some of them.

use super::{
    participant::{Participant, put, read},
    stage::{Demo, Moment, Records},
};
use client::{Client, Result};
use ledger::units::Height;
use std::sync::{Mutex, MutexGuard, PoisonError};

const PEOPLE: [&str; 5] = ["anna", "ben", "chen", "dora", "emil"];
const PARAGRAPHS: usize = 3;
/// Lost words that the summary names.
const LOST_SHOWN: usize = 10;

/// A word that was acknowledged as written.
struct Word {
    text: String,
    height: Height,
}

pub struct Document {
    overwrites: bool,
    written: Mutex<Vec<Word>>,
}

impl Document {
    pub const fn new(overwrites: bool) -> Self {
        Self {
            overwrites,
            written: Mutex::new(Vec::new()),
        }
    }

    fn written(&self) -> MutexGuard<'_, Vec<Word>> {
        self.written.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The words that were written at or before a moment and are not in the document then.
    fn lost(&self, moment: &Moment) -> Vec<String> {
        let written = self.written();
        let earlier = written.iter().filter(|word| word.height <= moment.height);
        let lost = earlier.filter(|word| !has_word(&moment.records, &word.text));
        lost.map(|word| word.text.clone()).collect()
    }
}

fn paragraph(number: usize) -> String {
    format!("paragraph {}", number % PARAGRAPHS)
}

fn has_word(document: &Records, word: &str) -> bool {
    let mut words = document.values().flat_map(|text| text.split(' '));
    words.any(|other| other == word)
}

impl Demo for Document {
    fn name(&self) -> &'static str {
        "document"
    }

    fn guarantee(&self) -> &'static str {
        "the document has every word that somebody has written"
    }

    fn participants(&self) -> Vec<String> {
        PEOPLE.map(str::to_owned).to_vec()
    }

    fn records(&self) -> Records {
        let empty = |number| (paragraph(number), "Once".to_owned());
        (0..PARAGRAPHS).map(empty).collect()
    }

    fn step(&self, person: &Participant, node: &Client) -> Result {
        let count = self.written().len();
        let key = paragraph(person.index + count);
        let before = read(node, &key)?;
        let word = format!("{}-{count}", person.name);
        let text = format!("{} {word}", before.text);
        let expected = (!self.overwrites).then_some(before.version);
        let height = person.send(node, &[put(&key, text, expected)])?;
        self.written().push(Word { text: word, height });
        Ok(())
    }

    fn check(&self, moment: &Moment) -> std::result::Result<(), String> {
        match self.lost(moment).first() {
            Some(word) => Err(format!("the word {word} is missing")),
            None => Ok(()),
        }
    }

    fn draw(&self, records: &Records) -> String {
        let line = |(key, text): (&String, &String)| {
            let words: Vec<&str> = text.split(' ').collect();
            let last = words.len().saturating_sub(6);
            let last = words.get(last..).unwrap_or_default().join(" ");
            format!("{key}: {} words, ... {last}\n", words.len())
        };
        records.iter().map(line).collect()
    }

    fn figures(&self, moments: &[Moment]) -> Vec<(&'static str, String)> {
        let mut figures = vec![("words written", self.written().len().to_string())];
        let lost = moments.last().map(|last| self.lost(last));
        let lost = lost.unwrap_or_default();
        if lost.is_empty() {
            return figures;
        }
        let count = |person: &str| {
            let authors = lost.iter().map(|word| word.split('-').next());
            let count = authors.filter(|author| *author == Some(person)).count();
            format!("{count} of {person}")
        };
        figures.push(("words lost", PEOPLE.map(count).join(", ")));
        let in_picture = lost.iter().filter_map(|word| {
            let mut latest_first = moments.iter().rev();
            let found = latest_first.find(|moment| has_word(&moment.records, word))?;
            let height = found.height;
            Some(format!("{word} is still in the picture of height {height}"))
        });
        let in_picture: Vec<String> = in_picture.collect();
        // Most of them are overwritten before the next picture.
        let found = format!("{} of {} lost words", in_picture.len(), lost.len());
        figures.push(("in a picture", found));
        figures.extend(
            in_picture
                .into_iter()
                .take(LOST_SHOWN)
                .map(|line| ("", line)),
        );
        figures
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_word(overwrites: bool) -> Document {
        let document = Document::new(overwrites);
        document.written().push(Word {
            text: "anna-0".into(),
            height: Height(5),
        });
        document
    }

    #[test]
    fn a_missing_word_is_noticed_from_its_height_on() {
        let document = with_word(false);
        let empty = document.records();
        assert_eq!(document.check(&Moment::of(4, empty.clone())), Ok(()));
        assert!(document.check(&Moment::of(5, empty)).is_err());
        let full = Records::from([(paragraph(1), "Once anna-0".to_owned())]);
        assert_eq!(document.check(&Moment::of(5, full)), Ok(()));
    }

    #[test]
    fn the_summary_names_the_picture_that_has_a_lost_word() {
        let document = with_word(true);
        let full = Records::from([(paragraph(1), "Once anna-0".to_owned())]);
        let moments = [Moment::of(5, full), Moment::of(9, document.records())];
        let figures = format!("{:?}", document.figures(&moments));
        assert!(
            figures.contains("anna-0 is still in the picture of height 5"),
            "{figures}"
        );
    }
}
