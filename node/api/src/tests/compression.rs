//! The bound on compression. `tests/reading/test_compression.py` tests which answers are compressed.

use super::{client, local, test_api};

#[tokio::test]
async fn an_answer_stays_plain_while_all_permits_are_taken() {
    let api = test_api();
    let is_compressed = async || {
        let request = local("GET", "/openapi.json").extension(client([192, 0, 2, 1]));
        let answer = api.call(request.header("accept-encoding", "gzip")).await;
        assert!(answer.status().is_success());
        answer.headers().contains_key("content-encoding")
    };
    let permits = &api.limits.compressions;
    let count = u32::try_from(permits.available_permits()).unwrap();
    assert!(is_compressed().await);
    let _all = permits.try_acquire_many(count).unwrap();
    assert!(!is_compressed().await);
}
