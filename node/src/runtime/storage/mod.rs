//! What a node does with its folder as a whole: reads it at a start, writes the replica's logs and
//! evidence, and removes what is old.

pub mod evidence;
pub mod journal;
pub mod pruning;
pub mod recovery;
