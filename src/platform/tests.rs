//! What both forms have to do alike. On Linux each test runs twice.
macro_rules! tests_for {
    ($module:ident, $form:path) => {
        mod $module {
            use std::fs::File;
            use std::io::{ErrorKind, Read as _};
            use std::net::{TcpListener, TcpStream};
            use std::os::fd::AsFd as _;
            use std::time::Duration;

            use rustix::fs::{FileType, Mode, OFlags};
            use rustix::io::Errno;
            use $form as form;

            #[test]
            fn a_listing_has_every_entry_once() {
                let folder = tempfile::tempdir().unwrap();
                // More than one call of the kernel lists.
                let mut expected: Vec<String> = (0..2_000).map(|number| format!("{number:020}")).collect();
                for name in &expected {
                    File::create(folder.path().join(name)).unwrap();
                }
                let directory = File::open(folder.path()).unwrap().into();
                let mut names = Vec::new();
                form::for_each_entry(&directory, |name, _| {
                    names.push(name.to_str().unwrap().to_owned());
                    Ok(())
                })
                .unwrap();
                names.sort();
                expected.splice(..0, [".".to_owned(), "..".to_owned()]);
                assert_eq!(names, expected);
            }

            #[test]
            fn no_link_is_followed_in_one_call() {
                let folder = tempfile::tempdir().unwrap();
                let (real, link) = (folder.path().join("real"), folder.path().join("link"));
                std::fs::create_dir(&real).unwrap();
                File::create(real.join("file")).unwrap();
                std::os::unix::fs::symlink(&real, &link).unwrap();
                let opened = form::open_without_links(&link.join("file"), OFlags::RDONLY, Mode::empty());
                assert!(opened.unwrap().is_none());
                assert!(
                    form::stat_without_links(&link.join("file"))
                        .unwrap()
                        .is_none()
                );
                let found = form::stat_without_links(&link).unwrap();
                assert!(found.is_none_or(|stat| FileType::from_raw_mode(stat.st_mode) == FileType::Symlink));
                let directory = rustix::fs::open(&real, form::TO_TRAVERSE, Mode::empty()).unwrap();
                rustix::fs::openat(directory, "file", OFlags::RDONLY, Mode::empty()).unwrap();
            }

            #[test]
            fn the_page_cache_is_named_by_one_word_for_each_mount() {
                let [root, other] = ["/", "/proc"].map(|path| form::page_cache_id(path.as_ref()).unwrap());
                assert_ne!(root, other);
                assert_eq!(root.split_whitespace().count(), 1);
                assert_eq!(form::page_cache_id("/no such folder".as_ref()), None);
            }

            #[test]
            fn a_new_name_replaces_no_file() {
                let folder = tempfile::tempdir().unwrap();
                let [ours, theirs, free] = ["ours", "theirs", "free"].map(|name| folder.path().join(name));
                std::fs::write(&ours, "ours").unwrap();
                std::fs::write(&theirs, "theirs").unwrap();
                let refused = form::rename_new(&ours, &theirs).unwrap_err();
                assert_eq!(refused.kind(), ErrorKind::AlreadyExists);
                form::rename_new(&ours, &free).unwrap();
                let texts = [theirs, free].map(|path| std::fs::read_to_string(path).unwrap());
                assert_eq!(texts, ["theirs", "ours"]);
            }

            #[test]
            fn bytes_and_a_range_of_a_file_arrive_in_order() {
                let listener = TcpListener::bind("127.0.0.1:0").unwrap();
                let socket = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
                form::set_delivery_timeout(socket.as_fd(), Duration::from_secs(60)).unwrap();
                let file = tempfile::NamedTempFile::new().unwrap();
                std::fs::write(&file, "a range").unwrap();
                form::start_writeback(file.as_fd(), 0..7);
                assert_eq!(form::send(socket.as_fd(), b"head ", true).unwrap(), 5);
                let sent = form::send_file(socket.as_fd(), file.as_fd(), 2, 5).or_else(|error| {
                    assert_eq!(Errno::from_io_error(&error), Some(Errno::NOSYS));
                    form::send(socket.as_fd(), b"range", false)
                });
                assert_eq!(sent.unwrap(), 5);
                drop(socket);
                let mut received = String::new();
                listener
                    .accept()
                    .unwrap()
                    .0
                    .read_to_string(&mut received)
                    .unwrap();
                assert_eq!(received, "head range");
            }

            #[test]
            fn the_process_fits_its_limits() {
                let (limit, used) = (form::memory_limit().unwrap(), form::memory_use());
                assert!(limit > 64 << 20 && used.resident.is_none_or(|resident| resident < limit));
                let open = form::open_descriptors().unwrap() as u64;
                assert!((3..form::WANTED_OPEN_FILES).contains(&open), "{open}");
                assert!(form::boot_id_and_uptime().is_none_or(|(_, uptime)| !uptime.is_zero()));
            }

            #[test]
            fn a_thread_is_confined_or_learns_that_it_is_not() {
                let confined = std::thread::spawn(|| {
                    form::confine_thread("/bin/true".as_ref(), None)
                        .map(|()| TcpListener::bind("127.0.0.1:0"))
                });
                let confined = confined.join().unwrap();
                assert_eq!(confined.is_ok(), form::CAN_CONFINE);
                assert!(!matches!(confined, Ok(Ok(_))), "it has opened a socket");
            }
        }
    };
}

#[cfg(all(target_os = "linux", not(feature = "portable")))]
tests_for!(linux, crate::linux);
tests_for!(portable, crate::portable);
