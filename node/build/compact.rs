//! Makes the scripts and styles of the explorer smaller: it removes comments, and the space and
//! punctuation that mean nothing.
//!
//! It knows strings, templates and regular expressions, but no grammar, and is meant only for the
//! formatted files of this repository. A `/` begins a regular expression after an operator, an
//! opening bracket or `return`. No block may end with an empty statement.

/// Compacts JavaScript.
pub fn compact_script(source: &str) -> String {
    let mut out = String::new();
    // For each open brace, whether it is the `${` of a template.
    let mut braces = Vec::new();
    let mut rest = source;
    loop {
        let (gap, code) = rest.split_at(gap_length(rest, true));
        let Some(next) = code.chars().next() else {
            return out;
        };
        let length = match next {
            '\'' | '"' => string_length(code),
            '/' if expects_value(&out) => pattern_length(code),
            '{' => {
                braces.push(false);
                1
            }
            '`' | '}' if next == '`' || braces.pop() == Some(true) => {
                let length = template_length(code);
                if !code[..length].ends_with('`') {
                    braces.push(true);
                }
                length
            }
            _ => next.len_utf8(),
        };
        if ")]}".contains(next) && out.ends_with(',') || next == '}' && out.ends_with(';') {
            out.pop();
        }
        out.extend(
            out.chars()
                .last()
                .and_then(|last| separator(last, gap, next)),
        );
        out.push_str(&code[..length]);
        rest = &code[length..];
    }
}

/// Compacts CSS.
pub fn compact_style(source: &str) -> String {
    let mut out = String::new();
    let mut rest = source;
    loop {
        let (gap, code) = rest.split_at(gap_length(rest, false));
        let Some(next) = code.chars().next() else {
            return out;
        };
        let length = match next {
            '\'' | '"' => string_length(code),
            _ => next.len_utf8(),
        };
        let follows_word = out.ends_with(|last| !"{};,:".contains(last));
        if next == '}' && out.ends_with(';') {
            out.pop();
        } else if !gap.is_empty() && follows_word && !"{}".contains(next) {
            out.push(' ');
        }
        out.push_str(&code[..length]);
        rest = &code[length..];
    }
}

/// What must remain of the `gap` between two characters of a script.
fn separator(last: char, gap: &str, next: char) -> Option<char> {
    let is_word = |c: char| c.is_alphanumeric() || "_$#".contains(c);
    // The end of a line may stand for a semicolon.
    if gap.contains('\n') && is_word(next) && (is_word(last) || ")]}'\"`+-/".contains(last)) {
        return Some('\n');
    }
    let joins_words = is_word(next) && (is_word(last) || last == '/');
    let joins_signs = last == next && "+-/".contains(next);
    (!gap.is_empty() && (joins_words || joins_signs)).then_some(' ')
}

fn expects_value(before: &str) -> bool {
    before.ends_with(|last| "(,=:[!&|?{;>".contains(last)) || before.ends_with("return")
}

/// The length of the space and the comments at the start.
fn gap_length(source: &str, has_line_comments: bool) -> usize {
    let mut rest = source;
    loop {
        rest = rest.trim_start();
        let (comment, end) = match rest.split_at_checked(2) {
            Some(("/*", comment)) => (comment, "*/"),
            Some(("//", comment)) if has_line_comments => (comment, "\n"),
            _ => return source.len() - rest.len(),
        };
        rest = comment.split_once(end).map_or("", |(_, after)| after);
    }
}

fn string_length(code: &str) -> usize {
    literal_length(code, |byte| code.as_bytes().first() == Some(&byte))
}

/// The length of a regular expression without its flags.
fn pattern_length(code: &str) -> usize {
    let mut in_class = false;
    literal_length(code, |byte| {
        in_class = byte == b'[' || in_class && byte != b']';
        byte == b'/' && !in_class
    })
}

/// The length of a template's text, up to its end or its next `${`.
fn template_length(code: &str) -> usize {
    let mut last = 0;
    literal_length(code, |byte| {
        let before = std::mem::replace(&mut last, byte);
        byte == b'`' || (before, byte) == (b'$', b'{')
    })
}

/// The length of a literal, both of its ends included. `is_end` sees no escaped byte.
fn literal_length(code: &str, mut is_end: impl FnMut(u8) -> bool) -> usize {
    let mut bytes = code.bytes().enumerate().skip(1);
    while let Some((index, byte)) = bytes.next() {
        if is_end(byte) {
            return index + 1;
        }
        if byte == b'\\' {
            bytes.next();
        }
    }
    code.len()
}
