//! A reference that is created at its first use.

use std::future::IntoFuture;

use tokio::sync::OnceCell;

use super::ReferenceBuilder;
use crate::client::Client;
use crate::setup_error::SetupError;

/// A reference that is created at its first use, see [`ReferenceBuilder::lazy`].
pub struct LazyReference<C> {
    builder: ReferenceBuilder<C>,
    reference: OnceCell<C>,
}

impl<C> ReferenceBuilder<C> {
    /// Creates the reference at its first use. Until then, neither registries nor providers are
    /// contacted.
    ///
    /// ```no_run
    /// # #[orana::service(interface = "org.example.Greeter")]
    /// # trait Greeter { async fn say_hello(&self, name: String) -> orana::Result<String>; }
    /// # async fn run(app: orana::Application) -> orana::Result<()> {
    /// let greeter = app.consumer().refer::<GreeterClient>().lazy();
    /// greeter.get().await?.say_hello("Ada".into()).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn lazy(self) -> LazyReference<C> {
        LazyReference {
            builder: self,
            reference: OnceCell::new(),
        }
    }
}

impl<C: Client + Clone + 'static> LazyReference<C> {
    /// The reference. The first call creates it.
    ///
    /// # Errors
    /// The reference cannot be created. The next call tries again.
    pub async fn get(&self) -> Result<&C, SetupError> {
        self.reference
            .get_or_try_init(|| self.builder.clone().into_future())
            .await
    }
}
