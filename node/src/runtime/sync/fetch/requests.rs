//! Sends the joiner's requests to peers, and passes it their answers. Chunks are verified first.

use super::SnapshotFetcher;
use crate::tasks;
use ::snapshot::{
    manifest::ManifestId,
    sync::{ChunkRequest, Input, ObjectId},
};
use p2p::{Peer, Request, Response};
use std::sync::Arc;

impl SnapshotFetcher<'_> {
    pub fn request_manifest(&self, peer: Peer, id: ManifestId) {
        let input_sender = self.input_sender.clone();
        let network = self.services.peers.network.clone();
        let wanted = ObjectId::Manifest(id);
        self.tokio.spawn(tasks::boxed(async move {
            let on_progress = |_| drop(input_sender.send(Input::Receiving { peer, wanted }));
            let request = Request::Manifest { id: id.0 };
            let input = match network.download(peer, request, on_progress).await {
                Ok(Response::Manifest(Some(payload))) => Input::Manifest {
                    peer,
                    id,
                    bytes: payload.0,
                },
                Ok(_) => Input::NotFound { peer, wanted },
                Err(_) => Input::Failed { peer, wanted },
            };
            let _ = input_sender.send(input);
        }));
    }

    /// Requests a chunk. The answer is verified on the thread pool, while the joiner continues.
    pub fn request_chunk(&self, peer: Peer, chunk: ChunkRequest) {
        let input_sender = self.input_sender.clone();
        let network = self.services.peers.network.clone();
        let id = chunk.id();
        let verifiers = Arc::clone(&self.verifiers);
        let wanted = ObjectId::Chunk(id);
        let request = Request::Chunk {
            id: id.0,
            base: chunk.base().map(|base| base.0),
        };
        self.tokio.spawn(tasks::boxed(async move {
            let on_progress = |_| drop(input_sender.send(Input::Receiving { peer, wanted }));
            let input = match network.download(peer, request, on_progress).await {
                Ok(Response::Chunk(Some(payload))) => {
                    // `verify` must not panic: in a task of rayon, that ends the process.
                    return verifiers.spawn(move || {
                        let bytes = payload.0;
                        let verified = chunk.verify(&bytes);
                        let _ = input_sender.send(Input::Chunk {
                            peer,
                            id,
                            bytes,
                            verified,
                        });
                    });
                }
                Ok(_) => Input::NotFound { peer, wanted },
                Err(_) => Input::Failed { peer, wanted },
            };
            let _ = input_sender.send(input);
        }));
    }
}
