//! Checks that long test modules have their own file, and that comments say more than a name.

use crate::{
    files::{Breach, File, assert_no_breaches, rust},
    modules::{Token, tokens},
};

/// The largest number of lines of a test module inside the file that it tests. Longer ones are in `name/tests.rs` or `name/tests/`.
const INLINE_TESTS_LINES_MAX: usize = 70;

/// A doc comment with at most this many words must say more than the name below it.
const FEW_WORDS: usize = 3;

const REPEATS: &str = "repeats the name below it";

/// Returns the last line of the module that starts with `tokens`. `None` if it has no body.
fn body_end(tokens: &[Token<'_>]) -> Option<usize> {
    let mut depth = 0;
    for (line, token) in tokens {
        match *token {
            "{" | "(" | "[" => depth += 1,
            "}" | ")" | "]" => depth -= 1,
            _ => {}
        }
        match *token {
            "}" if depth == 0 => return Some(*line),
            ";" if depth == 0 => return None,
            _ => {}
        }
    }
    None
}

fn long_inline_tests(file: &File) -> Vec<Breach> {
    let tokens = tokens(&file.text);
    let modules = tokens.windows(3).enumerate();
    let modules = modules.filter(|(_, t)| [t[0].1, t[1].1, t[2].1] == ["mod", "tests", "{"]);
    let breach = |(at, t): (usize, &[Token<'_>])| {
        let line = t[0].0;
        let lines = body_end(&tokens[at..])? + 1 - line;
        (lines > INLINE_TESTS_LINES_MAX).then(|| file.breach(line, "tests"))
    };
    modules.filter_map(breach).collect()
}

/// Finds short doc comments that have no word beyond the name below them.
fn idle_comments(file: &File) -> Vec<Breach> {
    let lines: Vec<&str> = file.text.lines().map(str::trim).collect();
    let is_doc = |at: usize| lines.get(at).is_some_and(|line| line.starts_with("///"));
    let mut found = Vec::new();
    for (at, line) in lines.iter().enumerate().filter(|(at, _)| is_doc(*at)) {
        let has_more_lines = is_doc(at + 1) || at > 0 && is_doc(at - 1);
        let item = lines[at + 1..].iter().find(|line| !line.starts_with('#'));
        let name = item.map_or("", |item| name_of(item));
        let (comment, name) = (words(line), words(name));
        let says_more =
            |word: &String| !["a", "an", "the", "of"].contains(&&**word) && !name.contains(word);
        if !has_more_lines && comment.len() <= FEW_WORDS && !comment.iter().any(says_more) {
            found.push(file.breach(at + 1, REPEATS));
        }
    }
    found
}

/// Returns the name that a line of code defines.
fn name_of(item: &str) -> &str {
    let before = [
        "pub", "crate", "super", "in", "const", "static", "async", "unsafe", "fn", "struct",
        "enum", "trait", "type", "mod",
    ];
    let mut names = item.split(|c: char| !(c.is_alphanumeric() || c == '_'));
    names
        .find(|name| !name.is_empty() && !before.contains(name))
        .unwrap_or_default()
}

/// Splits a text or a name into words, in lower case and in the singular.
fn words(text: &str) -> Vec<String> {
    let mut words = vec![String::new()];
    for c in text.chars() {
        if !c.is_alphanumeric() || c.is_uppercase() {
            words.push(String::new());
        }
        words
            .last_mut()
            .unwrap()
            .extend(c.to_lowercase().filter(|c| c.is_alphanumeric()));
    }
    words.retain(|word| !word.is_empty());
    words
        .iter()
        .map(|word| word.trim_end_matches('s').to_owned())
        .collect()
}

#[test]
fn long_tests_have_their_own_file() {
    let breaches = rust()
        .iter()
        .flat_map(long_inline_tests)
        .collect::<Vec<_>>();
    assert_no_breaches(
        "test modules with more than 70 lines inside another file",
        &breaches,
    );
}

#[test]
fn comments_say_more_than_the_name() {
    let breaches: Vec<Breach> = rust().iter().flat_map(idle_comments).collect();
    assert_no_breaches("comments that only repeat a name", &breaches);
}
