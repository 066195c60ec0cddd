//! The Helm chart and the commands of its page, on a real API server with real controllers. There is no kubelet:
//! `pod` starts the program outside a container.

mod cluster;
mod full;
mod pod;
