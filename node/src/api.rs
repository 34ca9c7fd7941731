//! The HTTP API of `tintype-node-api`, with the explorer's files that `build.rs` collects.

pub use node_api::{ApiConfig, ServerCertificate, types};
use node_api::{ExplorerFiles, handle::Handle};
use std::io;
use tokio::net::TcpListener;

const EXPLORER: ExplorerFiles = include!(concat!(env!("OUT_DIR"), "/explorer_files.rs"));

/// Serves the API and the explorer, see [`node_api::serve`].
pub async fn serve(
    handle: Handle,
    listener: TcpListener,
    config: ApiConfig,
    shutdown: impl Future<Output = ()> + Send,
) -> io::Result<()> {
    node_api::serve(handle, listener, config, EXPLORER, Box::pin(shutdown)).await
}

#[cfg(test)]
mod tests {
    use super::EXPLORER;
    use flate2::{Compression, read::GzEncoder};
    use std::io::Read;

    /// A phone on a slow connection shows the page within a second or two.
    const COMPRESSED_MAX: usize = 250_000;

    #[test]
    fn the_whole_explorer_is_small() {
        let size_of = |(_, content): &(&str, &[u8])| {
            let mut encoder = GzEncoder::new(*content, Compression::best());
            encoder.read_to_end(&mut Vec::new()).unwrap()
        };
        let size: usize = EXPLORER.iter().map(size_of).sum();
        assert!(size < COMPRESSED_MAX, "{size} bytes");
    }

    #[test]
    fn the_explorer_has_its_scripts_and_not_its_tests() {
        let paths: Vec<&str> = EXPLORER.iter().map(|(path, _)| *path).collect();
        assert!(paths.contains(&"/explorer/main.js"));
        assert!(paths.contains(&"/client/index.js"));
        assert!(!paths.iter().any(|path| path.contains("/tests/")));
    }
}
