//! The calls about the mesh file: both sides.

use buffa::Message as _;
use bytes::Bytes;
use canary_core::reach::{Rule, RuleKind};
use canary_core::{Instance, Record, Target};
use canary_net::tls::PeerNames;
use canary_net::{Peer, TokenProven};
use canary_rpc::client::framed;
use canary_rpc::{Call, ConnectError, ErrorCode};

use super::client::Links;
use super::history::busy;
use super::pb;
use super::server::MeshService;
use super::traffic::Kind;
use crate::history::Unanswered;
use crate::mesh_file::{is_loopback, is_private};

const NEEDS_TLS: &str = "the mesh file only travels over TLS, between bots with credentials";

impl Links {
    /// Sends a message to `member`, and returns its response. `from` is this bot's own instance.
    pub(crate) async fn sync_file(
        &self,
        member: &Record,
        from: Instance,
        message: Vec<u8>,
    ) -> Result<Vec<u8>, Unanswered> {
        if !is_private(self.guard()) && !is_loopback(&member.target) {
            return Err(Unanswered::Failed(NEEDS_TLS.to_owned()));
        }
        let request = pb::SyncFileRequest { from: from.0, to: member.instance.0, message };
        let answer = self.ask_member(member, Kind::MeshFile, "SyncFile", framed(&request)).await?;
        let answer = pb::SyncFileResponse::decode_from_slice(&answer);
        answer.map(|answer| answer.message).map_err(|error| Unanswered::Failed(error.to_string()))
    }

    /// The reachability rules of the bot at a target. `None` if it doesn't tell.
    pub(crate) async fn list_rules(&self, target: &Target) -> Option<Vec<Rule>> {
        let answer = self.ask_rules(target).await?;
        let reach = answer.reach.iter().map(|text| Rule::parse(RuleKind::Reach, text).ok());
        reach
            .chain(answer.never.iter().map(|text| Rule::parse(RuleKind::Never, text).ok()))
            .collect()
    }

    pub(crate) async fn ask_rules(&self, target: &Target) -> Option<pb::ListRulesResponse> {
        let (link, request) =
            (self.member_link(target).await.ok()?, pb::ListRulesRequest::default());
        let answer =
            link.call(target, "/mesh.v2.MeshService/ListRules", framed(&request)).await.ok()?;
        pb::ListRulesResponse::decode_from_slice(&answer).ok()
    }
}

impl MeshService {
    pub(crate) fn can_carry_secrets(&self) -> bool {
        is_private(&self.guard) || self.is_on_loopback()
    }

    pub(super) async fn sync_file(&self, call: &Call) -> Result<Bytes, ConnectError> {
        let request: pb::SyncFileRequest = call.request()?;
        self.asked_by_member(&call.context, request.from, request.to)?;
        if !self.is_confidential(call) {
            return Err(ConnectError::new(ErrorCode::PermissionDenied, NEEDS_TLS));
        }
        let keeper = self.file_keeper.get().ok_or_else(busy)?;
        let message = keeper.answer(request.message).await.ok_or_else(busy)?;
        Ok(pb::SyncFileResponse { message }.encode_to_bytes())
    }

    pub(super) fn list_rules(&self) -> Result<Bytes, ConnectError> {
        let snapshot = self.snapshot.borrow();
        if snapshot.is_restricted {
            return Err(ConnectError::new(
                ErrorCode::Unimplemented,
                "this mesh has no credentials",
            ));
        }
        let (reach, never) =
            (snapshot.rules.texts(RuleKind::Reach), snapshot.rules.texts(RuleKind::Never));
        Ok(pb::ListRulesResponse { reach, never, has_api_ca: self.guard.has_api_ca }
            .encode_to_bytes())
    }

    /// A port that moves to shared TLS also accepts plain text, so the connection itself decides.
    fn is_confidential(&self, call: &Call) -> bool {
        let facts = call.context.extensions();
        let is_from_loopback =
            facts.get::<Peer>().is_some_and(|peer| peer.0.ip().to_canonical().is_loopback());
        let has_tls = !self.guard.tls.get().mesh_accepts_plain_text()
            || facts.get::<TokenProven>().is_some()
            || facts.get::<PeerNames>().is_some();
        is_private(&self.guard) && has_tls || is_from_loopback && self.is_on_loopback()
    }
}
