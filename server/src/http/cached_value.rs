//! A value that anyone may request, computed at most once a second.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use tokio::sync::Mutex;

const KEPT: Duration = Duration::from_secs(1);

/// Cheap to clone; clones share the value.
#[derive(Clone)]
pub struct CachedValue<T>(Arc<Mutex<Option<(Instant, T)>>>);

impl<T> Default for CachedValue<T> {
    fn default() -> Self {
        Self(Arc::default())
    }
}

impl<T: Clone + Send + 'static> CachedValue<T> {
    /// The current value. Concurrent callers wait for the same computation, which continues even if
    /// its caller disconnects: otherwise the next one would start again. `None` if it panicked.
    pub async fn get(&self, make: impl Future<Output = T> + Send + 'static) -> Option<T> {
        let shared = Arc::clone(&self.0);
        let current = async move {
            let mut kept = shared.lock().await;
            if let Some((made, value)) = &*kept
                && made.elapsed() < KEPT
            {
                return value.clone();
            }
            let value = make.await;
            *kept = Some((Instant::now(), value.clone()));
            value
        };
        tokio::spawn(current).await.ok()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    };

    use super::CachedValue;

    #[tokio::test]
    async fn makes_value_once_for_many_callers() {
        let (shared, made) = (CachedValue::default(), Arc::new(AtomicU32::new(0)));
        let ask = || {
            let made = Arc::clone(&made);
            shared.get(async move {
                tokio::task::yield_now().await;
                made.fetch_add(1, Ordering::Relaxed)
            })
        };
        let values = futures::future::join_all((0..100).map(|_| ask())).await;
        assert_eq!(values, vec![Some(0); 100]);
    }
}
