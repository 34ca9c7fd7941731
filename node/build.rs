//! Collects the files of the explorer and of the JavaScript client, so that they become part of the program (`src/api.rs`).

#![allow(clippy::unwrap_used, reason = "a build script may fail")]

use std::{
    env, fs,
    path::{Path, PathBuf},
};

/// The folders with their paths on the web, and the kinds of files that pages need.
const FOLDERS: [(&str, &str); 2] = [("explorer", "/explorer"), CLIENT];
const CLIENT: (&str, &str) = ("clients/javascript/src", "/client");
const ENDINGS: [&str; 4] = ["html", "js", "css", "svg"];
/// Folders that no page needs.
const LEFT_OUT: [&str; 2] = ["tests", "node_modules"];

fn main() {
    let root = PathBuf::from(env::var_os("CARGO_MANIFEST_DIR").unwrap());
    let mut files = Vec::new();
    for (folder, path) in FOLDERS {
        collect(&root.join(folder), path, &mut files);
    }
    files.sort();
    let line = |(path, file): &(String, PathBuf)| {
        // Scripts import each other by their places in the repository.
        let content = fs::read_to_string(file).unwrap();
        let mut content =
            content.replace(&format!("../{}/", CLIENT.0), &format!("..{}/", CLIENT.1));
        if path.ends_with(".js") {
            content = without_comments(&content);
        }
        format!("({path:?}, {content:?}.as_bytes()),\n")
    };
    let lines: String = files.iter().map(line).collect();
    let out = PathBuf::from(env::var_os("OUT_DIR").unwrap());
    fs::write(out.join("explorer_files.rs"), format!("&[\n{lines}]\n")).unwrap();
}

/// Empties the lines that are only comments. The page gets smaller, and errors keep their line numbers.
fn without_comments(script: &str) -> String {
    let (mut kept, mut is_in_comment) = (String::new(), false);
    for line in script.split_inclusive('\n') {
        let text = line.trim();
        let is_doc_comment = is_in_comment || text.starts_with("/**");
        match text.split_once("*/") {
            Some((_, code)) if is_doc_comment => {
                is_in_comment = false;
                kept += code;
                kept.push('\n');
            }
            None if is_doc_comment => {
                is_in_comment = true;
                kept.push('\n');
            }
            _ if text.starts_with("//") => kept.push('\n'),
            _ => kept += line,
        }
    }
    kept
}

fn collect(folder: &Path, path: &str, files: &mut Vec<(String, PathBuf)>) {
    for entry in fs::read_dir(folder).unwrap() {
        let entry = entry.unwrap();
        let name = entry.file_name().into_string().unwrap();
        let (file, path) = (entry.path(), format!("{path}/{name}"));
        if file.is_dir() {
            if !LEFT_OUT.contains(&name.as_str()) {
                collect(&file, &path, files);
            }
        } else if ENDINGS
            .iter()
            .any(|ending| name.ends_with(&format!(".{ending}")))
        {
            // Not the whole folder, because tests install packages into it. A new file changes those that import it.
            println!("cargo::rerun-if-changed={}", file.display());
            files.push((path, file));
        }
    }
}
