//! The page at `/` and its files.

use super::{config, test_api, test_api_with};
use crate::{
    api::ApiConfig,
    config::{NodeDir, TestnetNodes},
};
use axum::{
    body::{Body, to_bytes},
    http::{Request, StatusCode},
};
use compact::{compact_script, compact_style};
use flate2::{
    Compression,
    read::{GzDecoder, GzEncoder},
};
use std::{io::Read, sync::Arc};
use tower::ServiceExt;

#[path = "../../../build/compact.rs"]
mod compact;

/// The files as they are in the program.
const FILES: &[(&str, &[u8])] = include!(concat!(env!("OUT_DIR"), "/explorer_files.rs"));
/// A phone on a slow connection shows the page within a second or two.
const COMPRESSED_MAX: usize = 110_000;

#[test]
fn the_whole_explorer_is_small() {
    let size_of = |(_, content): &(&str, &[u8])| {
        let mut compressed = Vec::new();
        let mut encoder = GzEncoder::new(*content, Compression::best());
        encoder.read_to_end(&mut compressed).unwrap()
    };
    let size: usize = FILES.iter().map(size_of).sum();
    assert!(size < COMPRESSED_MAX, "{size} bytes");
}

#[test]
fn compact_scripts_lack_only_what_means_nothing() {
    for (source, expected) in [
        (
            "// Head.\n/** `a' */ (window).x = 1; /*/ b */",
            "(window).x=1;",
        ),
        (
            "const url = 'http://a/ \\' b'; // c",
            "const url='http://a/ \\' b';",
        ),
        (
            "`a, ${ b ? `c; ` : { d, } }; /* e */\n f`",
            "`a, ${b?`c; `:{d}}; /* e */\n f`",
        ),
        ("`$\\\\{ a \\${ b`", "`$\\\\{ a \\${ b`"),
        (
            "return /[/' ]\\/, }/g.test(a) / 2 / (b)",
            "return/[/' ]\\/, }/g.test(a)/ 2/(b)",
        ),
        (
            "a = b - -c + ++d\ne()\n  .f([g,],);",
            "a=b- -c+ ++d\ne().f([g]);",
        ),
        (
            "class A {\n  get #b() {\n    c;\n  }\n}",
            "class A{get #b(){c}}",
        ),
    ] {
        assert_eq!(compact_script(source), expected);
    }
}

#[test]
fn compact_styles_keep_the_space_that_means_something() {
    let source = "/* a */\nb :is(c, d) {\n  top: calc(1px - 2px);\n  content: ';  }';\n}\n";
    let expected = "b :is(c,d){top:calc(1px - 2px);content:';  }'}";
    assert_eq!(compact_style(source), expected);
}

#[tokio::test]
async fn the_page_may_ask_the_remotes_and_no_other_host() {
    let folder = tempfile::tempdir().unwrap();
    let remotes = r#"{"remotes": [
        {"name": "rome", "url": "https://rome.example/chain"},
        {"name": "oslo", "url": "http://[fd00::1]:26001"}]}"#;
    std::fs::write(folder.path().join("remotes.json"), remotes).unwrap();
    let config = ApiConfig {
        testnet: Arc::new(TestnetNodes::new(&NodeDir::new(folder.path()))),
        ..config()
    };
    let request = Request::get("/").header("host", "localhost");
    let request = request.body(Body::empty()).unwrap();
    let api = test_api_with(config, true);
    let answer = api.router.clone().oneshot(request).await.unwrap();
    let policy = answer.headers()["content-security-policy"]
        .to_str()
        .unwrap();
    let allowed = "connect-src 'self' http://*:26001 https://rome.example;";
    assert!(policy.contains(allowed), "{policy}");
}

#[tokio::test]
async fn the_explorer_is_served_with_a_strict_policy() {
    let api = test_api();
    for (path, kind) in [
        ("/", "text/html"),
        ("/explorer/main.js", "text/javascript"),
        ("/explorer/style.css", "text/css"),
        ("/client/index.js", "text/javascript"),
    ] {
        let request = Request::get(path).header("host", "localhost");
        let plain = request.body(Body::empty()).unwrap();
        let answer = api.router.clone().oneshot(plain).await.unwrap();
        assert_eq!(answer.status(), StatusCode::OK, "{path}");
        let header = |name: &str| answer.headers()[name].to_str().unwrap().to_owned();
        assert!(header("content-type").starts_with(kind), "{path}");
        let policy = header("content-security-policy");
        assert!(policy.starts_with("default-src 'none'"), "{policy}");
        assert!(!policy.contains("unsafe"), "{policy}");
        let plain = to_bytes(answer.into_body(), 1 << 20).await.unwrap();
        if path == "/" {
            let page = String::from_utf8(plain.into()).unwrap();
            assert!(
                page.contains("<h1 tabindex=\"-1\">Connecting to the network…</h1>"),
                "the last block is old: {page}"
            );
            continue;
        }
        let request = Request::get(path)
            .header("host", "localhost")
            .header("accept-encoding", "br, gzip");
        let request = request.body(Body::empty()).unwrap();
        let packed = api.router.clone().oneshot(request).await.unwrap();
        assert_eq!(packed.headers()["content-encoding"], "gzip");
        let packed = to_bytes(packed.into_body(), 1 << 20).await.unwrap();
        let mut unpacked = Vec::new();
        GzDecoder::new(&packed[..])
            .read_to_end(&mut unpacked)
            .unwrap();
        assert_eq!(unpacked, plain, "{path}");
    }
    for wrong in [
        "/explorer/../Cargo.toml",
        "/explorer/tests/server.js",
        "/client/x",
    ] {
        assert_eq!(api.refused(wrong).await.0, 404, "{wrong}");
    }
}
