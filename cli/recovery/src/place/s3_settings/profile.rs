//! Parses `~/.aws/config` and `~/.aws/credentials`. Errors name a line, and never show its secret.

use std::collections::BTreeMap;

/// The settings of a section. One that is indented under another is named like `s3.endpoint_url`.
pub type Section = BTreeMap<String, String>;

/// The sections of a file by their headings, such as `default` or `profile backup`.
///
/// # Errors
/// The number of the first line that is no heading, setting or comment.
pub fn parse(text: &str) -> Result<BTreeMap<String, Section>, usize> {
    let mut sections = BTreeMap::<String, Section>::new();
    let mut heading = None;
    // The last setting without a value, and how far it is indented.
    let mut group: Option<(String, usize)> = None;
    for (number, whole) in (1_usize..).zip(text.trim_start_matches('\u{feff}').lines()) {
        let line = without_comment(whole).trim();
        if line.is_empty() {
            continue;
        }
        if let Some(rest) = line.strip_prefix('[') {
            let (name, _) = rest.split_once(']').ok_or(number)?;
            let name = name.replace('"', "");
            let name = name.split_whitespace().collect::<Vec<_>>().join(" ");
            sections.entry(name.clone()).or_default();
            (heading, group) = (Some(name), None);
            continue;
        }
        let section = heading.as_ref().and_then(|name| sections.get_mut(name));
        let (section, (name, value)) = section.zip(line.split_once(['=', ':'])).ok_or(number)?;
        let (mut name, value) = (name.trim().to_ascii_lowercase(), value.trim());
        let indent = whole.len() - whole.trim_start().len();
        match &group {
            Some((outer, its)) if indent > *its => name = format!("{outer}.{name}"),
            _ => group = value.is_empty().then(|| (name.clone(), indent)),
        }
        if !value.is_empty() {
            section.insert(name, value.to_owned());
        }
    }
    Ok(sections)
}

/// A comment begins a line or follows white space. Elsewhere its sign can be part of a secret.
fn without_comment(line: &str) -> &str {
    let mut before = line.match_indices(['#', ';']).map(|(at, _)| &line[..at]);
    let found = before.find(|text| text.is_empty() || text.ends_with(char::is_whitespace));
    found.unwrap_or(line)
}
