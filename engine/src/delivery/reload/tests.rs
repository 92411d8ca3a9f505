use super::*;

#[test]
fn i3_a_fix_gives_a_parked_key_its_share_of_a_split_message() {
    let parts = |parts: &[(u64, u64)]| -> Vec<SplitPart> {
        parts
            .iter()
            .map(|&(key, payload)| SplitPart { key, payload })
            .collect()
    };
    // The second part of key 7 is parked. Its first, and that of key 8, are delivered.
    let old = parts(&[(7, 1), (8, 2), (7, 3)]);
    let share = |new: &[(u64, u64)]| share_of_changed(&[2], &old, &parts(new));

    assert_eq!(share(&[(7, 11), (8, 12), (7, 13)]), [2], "all changed");
    assert_eq!(share(&[(7, 1), (8, 2)]), [0; 0], "filtered out");
    assert_eq!(share(&[(8, 2), (7, 3)]), [1], "another filtered out");
    assert_eq!(share(&[(7, 1), (8, 2), (9, 13)]), [2], "renamed");
    assert_eq!(share(&[(7, 3), (8, 2), (7, 1)]), [0, 2], "reordered");
    assert_eq!(
        share(&[(8, 11), (7, 12), (8, 13)]),
        [0, 1, 2],
        "keys swapped"
    );
    assert_eq!(share(&[(7, 1), (8, 13)]), [1], "in the place of another");
}
