//! The app: the frame of every page, and the routes.

use leptos::{prelude::*, tachys::view::iterators::StaticVec};
use leptos_router::{
    ParamSegment, PossibleRouteMatch, SsrMode, StaticSegment,
    any_nested_route::AnyNestedRoute,
    components::{FlatRoutes, FlatRoutesProps, Route, RouteProps, Router},
};

use crate::{
    base::BasePath,
    components::{DialogTarget, layout::Layout},
    initial_data::InitialData,
    live::Live,
    pages::{RoutedPage, not_found::NotFoundPage},
    session::{Proxied, SignOn},
    theme::Theme,
};

#[component]
pub fn App() -> impl IntoView {
    let initial = InitialData::from_page();
    let base = initial.base.clone();
    provide_context(BasePath(initial.base));
    provide_context(initial.session);
    provide_context(Proxied(initial.proxied));
    provide_context(SignOn(initial.sign_on));
    provide_context(RwSignal::<Theme>::new(initial.theme));
    provide_context(Live::new(initial.state, initial.problem, initial.now));
    provide_context(DialogTarget::new(None));

    view! {
        <Router base=base>
            <Layout>{pages()}</Layout>
        </Router>
    }
}

/// Which page each path shows.
fn pages() -> impl IntoView {
    FlatRoutes(
        FlatRoutesProps::builder()
            .fallback(|| view! { <NotFoundPage/> })
            .children(ToChildren::to_children(|| {
                StaticVec::from(vec![
                    route(StaticSegment(""), RoutedPage::Fleet),
                    route(one_of("clusters", "name"), RoutedPage::Cluster),
                    route(of_cluster("readiness"), RoutedPage::Readiness),
                    route(of_cluster("groups"), RoutedPage::Groups),
                    route(
                        (of_cluster("groups"), ParamSegment("group")),
                        RoutedPage::Cluster,
                    ),
                    route(StaticSegment("hosts"), RoutedPage::Hosts),
                    route(one_of("hosts", "name"), RoutedPage::Host),
                    route(StaticSegment("issues"), RoutedPage::Issues),
                    route(StaticSegment("snapshots"), RoutedPage::Snapshots),
                    route(StaticSegment("changes"), RoutedPage::Changes),
                    route(one_of("changes", "id"), RoutedPage::Change),
                    route(one_of("plans", "id"), RoutedPage::Plan),
                    route(StaticSegment("activity"), RoutedPage::Activity),
                    route(StaticSegment("audit"), RoutedPage::Audit),
                    route(one_of("audit", "seq"), RoutedPage::AuditEntry),
                    route(StaticSegment("access"), RoutedPage::Access),
                    route(StaticSegment("sign-in"), RoutedPage::SignIn),
                ])
            }))
            .build(),
    )
}

fn one_of(
    all: &'static str,
    parameter: &'static str,
) -> (StaticSegment<&'static str>, ParamSegment) {
    (StaticSegment(all), ParamSegment(parameter))
}

fn of_cluster(
    part: &'static str,
) -> (
    StaticSegment<&'static str>,
    ParamSegment,
    StaticSegment<&'static str>,
) {
    let (all, parameter) = one_of("clusters", "name");
    (all, parameter, StaticSegment(part))
}

fn route<Path>(path: Path, page: RoutedPage) -> AnyNestedRoute
where
    Path: PossibleRouteMatch + std::fmt::Debug + Clone + Send + 'static,
{
    Route(
        RouteProps::builder()
            .path(path)
            .view(page)
            .ssr(SsrMode::Async)
            .build(),
    )
}
