mod authentication;
mod calls;
mod limits;
mod network_faults;
mod node;
mod rotation;
