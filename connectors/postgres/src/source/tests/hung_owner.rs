//! A former owner that hangs while it holds the slot.

use tokio::{runtime::Runtime, time::sleep};

use super::*;

/// Returns a runtime whose tasks hang, with their connections open, outside of `block_on`.
fn pausable_runtime() -> Runtime {
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap()
}

#[test]
fn i11_a_hung_owner_is_evicted_only_by_its_own_successor() {
    let mut fixture = CdcFixture::new(shared(), &["t"], "CREATE TABLE t (id int PRIMARY KEY)");
    let hung = pausable_runtime();
    let mut owner = hung.block_on(fixture.open_without_snapshot());
    fixture.run("INSERT INTO t VALUES (1)");
    let (_, position) = hung.block_on(read(&mut owner, 1));
    fixture.run("INSERT INTO t VALUES (2)");

    let holder = format!(
        "SELECT active_pid FROM pg_replication_slots WHERE slot_name = '{}'",
        fixture.name
    );
    let pid = fixture.run(&holder);

    pausable_runtime().block_on(async {
        // Another deployment with the same IDs gives up after the owner has long been silent.
        let mut context = fixture.context();
        context.generation += 1;
        let stranger = PostgresCdcSource::open(fixture.config.clone(), None, context).await;
        assert!(stranger.is_err());
        assert_eq!(fixture.run(&holder), pid);

        // The warning appears long before the server would release the slot by itself.
        let mut successor = fixture.open(Some(position)).await.unwrap();
        while fixture.run(&holder) == pid {
            assert_eq!(successor.report().warning, None);
            sleep(Duration::from_millis(100)).await;
        }
        assert_eq!(key(&read(&mut successor, 1).await.0[0]), "2");
        successor.close().await.unwrap();
    });
}
