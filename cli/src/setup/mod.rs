//! Sets up new nodes and networks, and prepares their start.

pub mod accounts_file;
pub mod claim;
pub mod first_block;
pub mod invitation_line;
pub mod new_node;
pub mod saved_key;
pub mod settings;
pub mod settle;
