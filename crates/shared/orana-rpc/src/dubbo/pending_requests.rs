//! The requests of one connection that wait for a response.
//!
//! Each request occupies a slot. The request id consists of the slot index and the generation of the slot, so
//! a late response to an earlier request is recognized and ignored. There is no timer per request: all slots
//! are scanned when the earliest deadline may have passed, because most responses arrive long before. This
//! module uses no clock and no socket.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use bytes::Bytes;
use orana_core::{RpcError, RpcErrorCode};
use orana_wire::dubbo::FrameHeader;
use parking_lot::Mutex;
use tokio::time::Instant;

/// The pending requests of one connection.
#[derive(Debug)]
pub(super) struct PendingRequests {
    slots: Mutex<RequestSlots>,
    /// Maximum number of pending requests.
    limit: usize,
}

#[derive(Debug, Default)]
struct RequestSlots {
    slots: Vec<RequestSlot>,
    free: Option<u32>,
    waiting: usize,
    /// No deadline is earlier than this. `None` if there was no request since the last check.
    next_check: Option<Instant>,
    unanswered: UnansweredRequests,
    /// The reason why no requests are accepted.
    closed: Option<RpcError>,
}

#[derive(Debug)]
struct RequestSlot {
    /// Incremented with each use. 0 if the slot was never used.
    generation: u32,
    started: Instant,
    deadline: Instant,
    state: SlotState,
}

#[derive(Debug)]
enum SlotState {
    Free { next: Option<u32> },
    Waiting(Option<Waker>),
    Done(Result<ResponseFrame, ResponseFailure>),
}

/// A received response.
#[derive(Debug)]
pub(super) struct ResponseFrame {
    pub(super) header: FrameHeader,
    pub(super) body: Bytes,
}

/// Why there is no response.
#[derive(Clone, Debug)]
pub(super) enum ResponseFailure {
    /// The deadline has passed.
    TimedOut,
    /// The body of the response exceeds the limit.
    Oversized(FrameHeader),
    /// The connection is lost.
    ConnectionLost(RpcError),
}

/// A request that waits for its response. Dropping it frees the slot.
#[derive(Debug)]
pub(super) struct PendingRequest {
    calls: Arc<PendingRequests>,
    id: i64,
    /// Whether there was no other pending request when it was inserted.
    pub(super) is_only_request: bool,
    /// Whether its deadline is earlier than the next check. The connection task must then be woken.
    pub(super) moves_next_check: bool,
}

/// The requests that timed out since the last response. A late response counts, too.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct UnansweredRequests {
    pub(super) calls: u32,
    /// When the oldest of them started.
    pub(super) since: Option<Instant>,
}

/// What a batch of responses referred to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ResponseCounts {
    /// Responses to requests of this connection, including requests that are no longer pending.
    pub(super) known: usize,
    /// Responses without a pending request.
    pub(super) unexpected: usize,
}

/// The result of a deadline check.
#[derive(Debug)]
pub(super) struct DeadlineCheck {
    /// When the next check is due.
    pub(super) next: Option<Instant>,
    /// When the oldest request that timed out in this check started.
    pub(super) timed_out_since: Option<Instant>,
    pub(super) unanswered: UnansweredRequests,
}

fn encode_request_id(index: u32, uses: u32) -> i64 {
    i64::from(uses) << 32 | i64::from(index)
}

/// Splits a request id into slot index and generation.
fn decode_request_id(id: i64) -> (usize, u32) {
    let [u3, u2, u1, u0, i3, i2, i1, i0] = id.to_be_bytes();
    let index = u32::from_be_bytes([i3, i2, i1, i0]) as usize;
    (index, u32::from_be_bytes([u3, u2, u1, u0]))
}

impl PendingRequests {
    /// Creates an empty table with at most `limit` requests.
    pub(super) fn new(limit: usize) -> PendingRequests {
        PendingRequests {
            limit: limit.min(u32::MAX as usize),
            slots: Mutex::default(),
        }
    }

    /// The number of pending requests.
    pub(super) fn count(&self) -> usize {
        self.slots.lock().waiting
    }

    /// Adds a request that waits for its response until `deadline`. Fails if the limit is reached or the
    /// connection is lost.
    pub(super) fn insert(self: &Arc<Self>, now: Instant, deadline: Instant) -> Result<PendingRequest, RpcError> {
        let full = || {
            let message = format!("the limit of {} pending calls is reached", self.limit);
            RpcError::new(RpcErrorCode::LimitExceeded, message)
        };
        let mut slots = self.slots.lock();
        let slots = &mut *slots;
        if let Some(reason) = &slots.closed {
            return Err(reason.clone().with_unsent(true));
        }
        if slots.waiting >= self.limit {
            return Err(full());
        }
        let index = match slots.free {
            Some(index) => index,
            None => {
                let index = u32::try_from(slots.slots.len()).map_err(|_| full())?;
                slots.slots.push(RequestSlot {
                    generation: 0,
                    started: now,
                    deadline,
                    state: SlotState::Free { next: None },
                });
                index
            }
        };
        let Some(slot) = slots.slots.get_mut(index as usize) else {
            return Err(full());
        };
        slots.free = match slot.state {
            SlotState::Free { next } => next,
            _ => None,
        };
        slot.generation = slot.generation.wrapping_add(1);
        slot.started = now;
        slot.deadline = deadline;
        slot.state = SlotState::Waiting(None);
        let alone = slots.waiting == 0;
        slots.waiting += 1;
        let hurried = slots.next_check.is_none_or(|check| deadline < check);
        if hurried {
            slots.next_check = Some(deadline);
        }
        Ok(PendingRequest {
            calls: Arc::clone(self),
            id: encode_request_id(index, slot.generation),
            is_only_request: alone,
            moves_next_check: hurried,
        })
    }

    /// Assigns responses to their requests. Adds the wakers of the waiting tasks to `wake`.
    pub(super) fn complete(
        &self,
        responses: impl Iterator<Item = (i64, Result<ResponseFrame, ResponseFailure>)>,
        wake: &mut Vec<Waker>,
    ) -> ResponseCounts {
        let mut slots = self.slots.lock();
        let (mut known, mut unexpected) = (0, 0);
        for (id, response) in responses {
            known += usize::from(slots.was_issued(id));
            match slots.slot_mut(id) {
                Some(slot) if matches!(slot.state, SlotState::Waiting(_)) => {
                    if let SlotState::Waiting(Some(waker)) =
                        std::mem::replace(&mut slot.state, SlotState::Done(response))
                    {
                        wake.push(waker);
                    }
                }
                _ => unexpected += 1,
            }
        }
        if known > 0 {
            slots.unanswered = UnansweredRequests::default();
        }
        ResponseCounts { known, unexpected }
    }

    /// Fails all requests with a passed deadline. Adds the wakers of the waiting tasks to `wake`.
    pub(super) fn check_deadlines(&self, now: Instant, wake: &mut Vec<Waker>) -> DeadlineCheck {
        let mut slots = self.slots.lock();
        let slots = &mut *slots;
        let mut late_since = None;
        if slots.next_check.is_some_and(|check| check <= now) {
            let mut next: Option<Instant> = None;
            for slot in &mut slots.slots {
                let SlotState::Waiting(waker) = &mut slot.state else {
                    continue;
                };
                if slot.deadline <= now {
                    wake.extend(waker.take());
                    slot.state = SlotState::Done(Err(ResponseFailure::TimedOut));
                    slots.unanswered.add(slot.started);
                    late_since = Some(late_since.map_or(slot.started, |since: Instant| since.min(slot.started)));
                } else {
                    next = Some(next.map_or(slot.deadline, |next| next.min(slot.deadline)));
                }
            }
            slots.next_check = next;
        }
        DeadlineCheck {
            next: slots.next_check,
            timed_out_since: late_since,
            unanswered: slots.unanswered,
        }
    }

    /// Fails all pending requests and rejects new ones.
    pub(super) fn close(&self, reason: &RpcError) {
        let mut wake = Vec::new();
        let mut slots = self.slots.lock();
        slots.closed.get_or_insert_with(|| reason.clone());
        for slot in &mut slots.slots {
            if let SlotState::Waiting(waker) = &mut slot.state {
                wake.extend(waker.take());
                slot.state = SlotState::Done(Err(ResponseFailure::ConnectionLost(reason.clone())));
            }
        }
        drop(slots);
        wake.into_iter().for_each(Waker::wake);
    }
}

impl UnansweredRequests {
    fn add(&mut self, started: Instant) {
        self.calls = self.calls.saturating_add(1);
        self.since = Some(self.since.map_or(started, |since| since.min(started)));
    }

    /// Whether there are at least `calls` timeouts and the oldest request is at least `time` old.
    pub(super) fn exceed(&self, calls: u32, time: Duration, now: Instant) -> bool {
        let waited = self.since.map(|since| now.saturating_duration_since(since));
        self.calls >= calls && waited.is_some_and(|waited| waited >= time)
    }
}

impl RequestSlots {
    fn slot_mut(&mut self, id: i64) -> Option<&mut RequestSlot> {
        let (index, uses) = decode_request_id(id);
        self.slots.get_mut(index).filter(|slot| slot.generation == uses)
    }

    /// Whether the id belongs to a request of this connection.
    fn was_issued(&self, id: i64) -> bool {
        let (index, uses) = decode_request_id(id);
        self.slots
            .get(index)
            .is_some_and(|slot| (1..=slot.generation).contains(&uses))
    }

    fn release(&mut self, id: i64) {
        let free = self.free;
        if let Some(slot) = self.slot_mut(id) {
            slot.state = SlotState::Free { next: free };
            self.free = u32::try_from(id & i64::from(u32::MAX)).ok();
            self.waiting -= 1;
        }
    }
}

impl PendingRequest {
    /// The id of the request.
    pub(super) fn id(&self) -> i64 {
        self.id
    }
}

impl Future for PendingRequest {
    type Output = Result<ResponseFrame, ResponseFailure>;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let mut slots = self.calls.slots.lock();
        let Some(slot) = slots.slot_mut(self.id) else {
            return Poll::Ready(Err(ResponseFailure::TimedOut));
        };
        match &mut slot.state {
            SlotState::Waiting(Some(waker)) => waker.clone_from(cx.waker()),
            SlotState::Waiting(none) => *none = Some(cx.waker().clone()),
            SlotState::Free { .. } => return Poll::Ready(Err(ResponseFailure::TimedOut)),
            done @ SlotState::Done(_) => {
                if let SlotState::Done(response) = std::mem::replace(done, SlotState::Waiting(None)) {
                    return Poll::Ready(response);
                }
            }
        }
        Poll::Pending
    }
}

impl Drop for PendingRequest {
    fn drop(&mut self) {
        self.calls.slots.lock().release(self.id);
    }
}

#[cfg(test)]
mod tests {
    use orana_wire::dubbo::ResponseStatus;

    use super::*;

    fn response(id: i64) -> (i64, Result<ResponseFrame, ResponseFailure>) {
        let response = ResponseFrame {
            header: FrameHeader::response(id, ResponseStatus::OK),
            body: Bytes::new(),
        };
        (id, Ok(response))
    }

    fn poll(waiting: &mut PendingRequest) -> Poll<Result<ResponseFrame, ResponseFailure>> {
        Pin::new(waiting).poll(&mut Context::from_waker(Waker::noop()))
    }

    #[test]
    fn a_late_response_is_ignored_after_its_slot_is_reused() {
        let calls = Arc::new(PendingRequests::new(10));
        let now = Instant::now();
        let first = calls.insert(now, now).unwrap();
        let id = first.id();
        drop(first);
        let mut second = calls.insert(now, now).unwrap();
        assert_ne!(second.id(), id);
        let mut wake = Vec::new();
        let counts = calls.complete([response(id), response(77)].into_iter(), &mut wake);
        assert_eq!(
            counts,
            ResponseCounts {
                known: 1,
                unexpected: 2
            }
        );
        assert!(poll(&mut second).is_pending());
        let counts = calls.complete([response(second.id())].into_iter(), &mut wake);
        assert_eq!(
            counts,
            ResponseCounts {
                known: 1,
                unexpected: 0
            }
        );
        assert!(matches!(poll(&mut second), Poll::Ready(Ok(_))));
    }

    #[test]
    fn a_deadline_check_fails_only_requests_that_timed_out() {
        let calls = Arc::new(PendingRequests::new(10));
        let now = Instant::now();
        let at = |second| now + Duration::from_secs(second);
        let mut late = calls.insert(now, at(3)).unwrap();
        let mut soon = calls.insert(at(1), at(2)).unwrap();
        let mut last = calls.insert(at(1), at(9)).unwrap();
        assert_eq!(
            (late.moves_next_check, soon.moves_next_check, last.moves_next_check),
            (true, true, false)
        );
        let mut wake = Vec::new();
        assert_eq!(calls.check_deadlines(at(1), &mut wake).next, Some(at(2)));
        let check = calls.check_deadlines(at(3), &mut wake);
        assert_eq!((check.next, check.timed_out_since), (Some(at(9)), Some(now)));
        assert!(matches!(poll(&mut late), Poll::Ready(Err(ResponseFailure::TimedOut))));
        assert!(matches!(poll(&mut soon), Poll::Ready(Err(ResponseFailure::TimedOut))));
        assert!(poll(&mut last).is_pending());
    }

    #[test]
    fn timeouts_are_counted_until_a_response_arrives() {
        let calls = Arc::new(PendingRequests::new(10));
        let now = Instant::now();
        let at = |second| now + Duration::from_secs(second);
        let mut wake = Vec::new();
        for second in 0..3 {
            let _late = calls.insert(at(second), at(second + 1)).unwrap();
            let unanswered = calls.check_deadlines(at(second + 1), &mut wake).unanswered;
            assert_eq!(
                (unanswered.calls, unanswered.since),
                (u32::try_from(second).unwrap() + 1, Some(now))
            );
        }
        let unanswered = calls.check_deadlines(at(3), &mut wake).unanswered;
        let time = Duration::from_secs(3);
        assert!(
            unanswered.exceed(3, time, at(3))
                && !unanswered.exceed(4, time, at(3))
                && !unanswered.exceed(3, time, at(2))
        );
        // Responses with unknown ids do not count.
        let made = calls.insert(at(3), at(4)).unwrap().id();
        for unknown in [0, 1, made + 1, made + (1 << 32), -1] {
            calls.complete([response(unknown)].into_iter(), &mut wake);
            assert_eq!(
                calls.check_deadlines(at(3), &mut wake).unanswered,
                unanswered,
                "{unknown}"
            );
        }
        calls.complete([response(made - (1 << 32))].into_iter(), &mut wake);
        assert_eq!(
            calls.check_deadlines(at(3), &mut wake).unanswered,
            UnansweredRequests::default()
        );
    }

    #[test]
    fn the_number_of_pending_requests_is_limited() {
        let calls = Arc::new(PendingRequests::new(2));
        let now = Instant::now();
        let pending = [calls.insert(now, now).unwrap(), calls.insert(now, now).unwrap()];
        let rejected = calls.insert(now, now).unwrap_err();
        assert_eq!(rejected.code(), RpcErrorCode::LimitExceeded);
        drop(pending);
        assert_eq!(calls.count(), 0);
        let mut waiting = calls.insert(now, now).unwrap();
        assert!(waiting.is_only_request);
        calls.close(&RpcError::new(RpcErrorCode::Network, "gone"));
        assert!(matches!(
            poll(&mut waiting),
            Poll::Ready(Err(ResponseFailure::ConnectionLost(_)))
        ));
        assert_eq!(calls.insert(now, now).unwrap_err().code(), RpcErrorCode::Network);
    }
}
