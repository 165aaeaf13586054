//! Decides who may call the mesh port: checks mesh tokens, membership and certificates.

use std::sync::Arc;

use canary_core::{Instance, RefusedFor, Snapshot};
use canary_net::tls::PeerNames;
use canary_net::token::Verdict;
use canary_net::{Guard, LogThrottle, Peer, TokenProven};
use canary_rpc::{ConnectError, ErrorCode, RequestContext};

use super::counters::Reason;
use super::{HEALTH_CHECK, MeshService, refusal};
use crate::impostor::Impostor;

/// The methods that only a joining bot calls: of `mesh.v2`, and of the Go program's.
const JOIN_PATHS: [&str; 2] = ["/mesh.v2.MeshService/Join", "/mesh.v1.MeshService/JoinMesh"];

impl MeshService {
    /// Refuses a request without a valid mesh token. Health checks need none, because a load
    /// balancer doesn't have one.
    pub(super) fn check_token<B, A: Default>(
        &self,
        guard: &Guard,
        request: &http::Request<B>,
    ) -> Option<http::Response<A>> {
        let tokens = guard.tokens.get();
        let path = request.uri().path();
        let is_proven = request.extensions().get::<TokenProven>().is_some();
        if is_proven || tokens.is_empty() || path == HEALTH_CHECK {
            return None;
        }
        let why = match tokens.judge(request.headers().get(http::header::AUTHORIZATION)) {
            Verdict::Valid => return None,
            Verdict::Missing => RefusedFor::TokenMissing,
            Verdict::Invalid => RefusedFor::TokenWrong,
        };
        let peer = request.extensions().get::<Peer>();
        // Only bots ask to join. Browsers and health checks aren't reported to the mesh.
        if JOIN_PATHS.contains(&path) {
            self.record_refused(peer, why);
        }
        self.counters.count(Reason::Tokenless);
        log_tokenless(peer, path);
        if peer.is_some_and(|peer| !guard.failures.note(peer.0.ip())) {
            return Some(refusal::too_many(request.headers(), ErrorCode::Unauthenticated));
        }
        Some(refusal::unauthenticated(request.headers()))
    }

    /// Checks that `from` is a member, and that the caller's certificate belongs to it. Returns the
    /// snapshot that this was checked against.
    pub(crate) fn sent_by_member(
        &self,
        context: &RequestContext,
        from: u64,
    ) -> Result<Arc<Snapshot>, ConnectError> {
        let snapshot = Arc::clone(&self.snapshot.borrow());
        let caller = snapshot.members.iter().find(|member| {
            member.record.instance == Instance(from)
                && (member.proven || !snapshot.dials(&member.record))
        });
        let Some(caller) = caller else {
            return Err(ConnectError::new(ErrorCode::PermissionDenied, "join the mesh first"));
        };
        if let Some(names) = context.extensions().get::<PeerNames>() {
            Impostor::unless(names, &caller.record)
                .map_err(|impostor| self.refuse_impostor(context, &impostor))?;
        }
        Ok(snapshot)
    }

    /// Checks that a member sent a request, and that the request is meant for this bot.
    pub(crate) fn asked_by_member(
        &self,
        context: &RequestContext,
        from: u64,
        to: u64,
    ) -> Result<Arc<Snapshot>, ConnectError> {
        let snapshot = self.sent_by_member(context, from)?;
        if to != snapshot.me.instance.0 {
            let why = "this address belongs to a different node";
            return Err(ConnectError::new(ErrorCode::FailedPrecondition, why));
        }
        Ok(snapshot)
    }

    pub(super) fn refuse_impostor(
        &self,
        ctx: &RequestContext,
        impostor: &Impostor,
    ) -> ConnectError {
        self.counters.count(Reason::Impostor);
        self.record_refused(ctx.extensions().get(), RefusedFor::Impostor);
        static IMPOSTORS: LogThrottle = LogThrottle::new();
        if let Some(left_out) = IMPOSTORS.allows() {
            let peer = ctx.extensions().get::<Peer>().map(|peer| peer.0.ip().to_string());
            tracing::warn!(
                peer, %impostor, left_out,
                "refused a peer whose certificate doesn't match the node it claims to be"
            );
        }
        ConnectError::new(ErrorCode::PermissionDenied, impostor.to_string())
    }

    /// Remembers a refused client, which this bot may have to report to the mesh.
    pub(super) fn record_refused(&self, peer: Option<&Peer>, why: RefusedFor) {
        if let Some(peer) = peer {
            self.clients.record(peer.0.ip(), why);
        }
    }
}

fn log_tokenless(peer: Option<&Peer>, path: &str) {
    static OLD_BOTS: LogThrottle = LogThrottle::new();
    static OTHERS: LogThrottle = LogThrottle::new();
    let (throttle, what) = match path.starts_with("/mesh.v1.") {
        true => (&OLD_BOTS, "refused an old (Go) bot: it cannot present a mesh token"),
        false => (
            &OTHERS,
            "refused a peer: its mesh token is missing or wrong; use the same token on both",
        ),
    };
    if let Some(left_out) = throttle.allows() {
        let peer = peer.map(|peer| peer.0.ip().to_string());
        tracing::warn!(peer, left_out, "{what}");
    }
}
