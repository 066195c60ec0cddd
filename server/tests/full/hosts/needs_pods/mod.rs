//! The same jobs on Kubernetes with real kubelets. Each test has a lab of its own.

mod guides;
mod kubeadm;
mod limits;
mod members;
mod names;
mod pods;
mod recovery;
