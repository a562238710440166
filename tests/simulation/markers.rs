//! The last offset of a log may be a transaction's marker, unless a process has seen a record there.
use tidemark_core::contract::EventKind;

use crate::ten_days::{commit, play, settle};

#[test]
fn the_last_offset_is_no_loss_only_if_it_went_alone_and_unseen() {
    for (position, is_down, reports) in [(9, true, 0), (9, false, 1), (8, true, 1)] {
        for expires in [false, true] {
            play(10, async |simulation| {
                commit(simulation, "export", position);
                settle(simulation).await;
                if expires {
                    simulation.world().remove_groups(&["export".into()], true);
                    settle(simulation).await;
                }
                if is_down {
                    simulation.kill();
                }
                simulation.world().purge(0, 10);
                simulation.start();
                settle(simulation).await;
                let lost = simulation.events(EventKind::RecordsLost);
                assert_eq!(lost.len(), reports, "{}", simulation.trace());
            });
        }
    }
}
